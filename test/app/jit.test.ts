import { spawnSync } from 'node:child_process'
import t from 'tap'
import { project } from '../support/project.ts'

// `cachedDataVersionTag()` changes when a V8 flag changes.
const program = `
  import { mock } from 'node:test'
  import { cachedDataVersionTag } from 'node:v8'
  import { optimizeWhenBusy } from './app/jit.ts'

  mock.timers.enable({ apis: ['setInterval'] })
  let index = 5000
  optimizeWhenBusy(() => index)
  const before = cachedDataVersionTag()
  for (index of [5999, 6000]) {
    mock.timers.tick(1000)
    console.log(cachedDataVersionTag() === before ? 'default' : 'changed')
  }
`

t.test('sets only flags that V8 knows, and only after 1,000 log entries', async (t) => {
  const args = ['--no-warnings', '--import=tsx', '--input-type=module', '--eval', program]
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: project, encoding: 'utf8' })
  t.same({ stdout, stderr }, { stdout: 'default\nchanged\n', stderr: '' })
})
