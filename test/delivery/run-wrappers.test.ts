import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { program } from '../support/build.ts'
import { start } from '../app/command.ts'
import { Site } from './setup.ts'

t.jobs = 2

const installation = { program: [process.execPath, program()] as [string, string] }
const config = 'acme/production/config'

/** Lists the signals that it gets while it finishes its work. */
const service = `const signals = []
  for (const name of ['SIGTERM', 'SIGINT', 'SIGQUIT']) process.on(name, () => {
    if (signals.push(name) === 1) setTimeout(() => { console.log(signals.join()); process.exit() }, 500)
  })
  setTimeout(() => {}, 600_000)
  console.log('started')`

const cases = [
  ['a trap', 'trap : TERM; "$NODE" service.cjs; true', 'SIGTERM'],
  ['no trap', '"$NODE" service.cjs; true', 'SIGTERM'],
  ['two shells and a pipeline', 'trap : TERM; sh -c \'trap : TERM; "$NODE" service.cjs | cat\'; true', 'SIGTERM'],
  ['a redirected input', 'trap : TERM; "$NODE" service.cjs < service.cjs; true', 'SIGTERM'],
  ['a helper in the background', 'trap : TERM; sleep 600 & "$NODE" service.cjs; true', 'SIGTERM'],
  ['a script that ignores SIGINT', 'trap "" INT; trap : TERM; sh -c \'trap : TERM; "$NODE" service.cjs; true\'; true', 'SIGTERM'],
  ['a trap that picks the signal', 'trap \'sleep 0.2 && kill -QUIT $!; wait\' TERM; "$NODE" service.cjs & wait', 'SIGQUIT'],
] as const

async function setUp (t: Test) {
  const site = await Site.start(t)
  writeFileSync(join(site.folder, 'service.cjs'), service)
  const settings = { CHANGEWELL_URL: site.node.url, HOME: site.folder, NODE: process.execPath }
  return { site, launch: (words: string[]) => start(t, words, settings, { ...installation, cwd: site.folder }) }
}

for (const shell of ['sh', 'bash']) {
  t.test(`signals a service behind ${shell} once, in a restart and in a stop`, async (t) => {
    const { site, launch } = await setUp(t)
    for (const [name, script, signal] of cases) {
      // A signal at the end of the timeout would be too late for the test.
      const command = launch(['run', config, '--stop-timeout', '1h', '--', shell, '-c', script])
      await command.waitForOutput(/started/)
      await site.write({ CASE: name })
      await command.waitForOutput(/started.*started/s)
      command.child.kill('SIGTERM')
      t.equal((await command.ended).stdout, `started\n${signal}\n`.repeat(2), name)
    }
  })
}

t.test('leaves the signal to the trap if a job in the background keeps the input', async (t) => {
  const { site, launch } = await setUp(t)
  writeFileSync(join(site.folder, 'service.sh'), 'trap "echo SIGTERM" TERM; trap exit USR1; echo started; while :; do sleep 600 & wait; done')
  const scripts = [
    ['bash', 'trap \'sleep 0.3; kill -USR1 $!; wait\' TERM; sh service.sh <&0 & wait', 'started\n'],
    ['dash', 'trap \'sleep 0.2; kill -QUIT $!; wait\' TERM; exec 3<&0; "$NODE" service.cjs <&3 & wait', 'started\nSIGQUIT\n'],
  ] as const
  for (const [shell, script, output] of scripts) {
    const command = launch(['run', config, '--', shell, '-c', script])
    await command.waitForOutput(/started/)
    command.child.kill('SIGTERM')
    t.equal((await command.ended).stdout, output, shell)
  }
})

t.test('passes each stop signal through a shell, also for lock and --once', async (t) => {
  const { launch } = await setUp(t)
  const commands = [[['run', config], 'SIGINT'], [['run', config, '--once'], 'SIGQUIT'], [['lock', config, 'job'], 'SIGTERM']] as const
  for (const [words, signal] of commands) {
    const command = launch([...words, '--', 'bash', '-c', 'trap "echo cleaned" TERM INT QUIT; "$NODE" service.cjs; true'])
    await command.waitForOutput(/started/)
    command.child.kill(signal)
    t.equal((await command.ended).stdout, `started\n${signal}\ncleaned\n`)
  }
})
