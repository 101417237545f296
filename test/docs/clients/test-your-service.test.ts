import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { pythonEnv } from '../../../clients/python/test/tools.ts'
import { commandsOf } from '../../app/command.ts'
import { startNode } from '../../support/node.ts'
import { project } from '../../support/project.ts'
import { without } from '../../support/requirements.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { blocksOf, codeOf } from '../code.ts'
import { installClient } from './install-client.ts'

const run = promisify(execFile)
const page = 'docs/start/test-your-service.md'
const cwd = tempDir(t)

// The examples need the value that production inherits.
const node = await startNode(t)
for (const name of ['acme', 'acme/production']) await node.post('/tenants', { name })
await node.post('/tenants/acme/collections', { name: 'web' })
await node.put('/tenants/acme/collections/web/keys/workers', { data: 4 })
await node.request('PUT', '/tenants/acme/collections/web/sharing')
const command = (await blocksOf(page, 'sh')).find((code) => code.startsWith('changewell export'))!
await commandsOf(t, node)(...command.replace('web.json', join(cwd, 'web.json')).trim().split(' ').slice(1))
await node.app.close()

t.test('the tests for Node.js pass without a node', async (t) => {
  await installClient(cwd)
  await writeFile(join(cwd, 'web.test.mjs'), await codeOf(page, 'js'))
  const { stdout, stderr } = await run(process.execPath, ['--test-reporter=tap', 'web.test.mjs'], { cwd, env: {} })
  t.match(stdout, /^# pass 2\n# fail 0$/m)
  t.equal(stderr, '')
})

t.test('the tests for Go pass without a node', { skip: without('go') }, async (t) => {
  const client = JSON.stringify(join(project, 'clients/go'))
  await writeFile(join(cwd, 'go.mod'), `module web\ngo 1.24\nrequire changewell v0.0.0\nreplace changewell => ${client}\n`)
  await writeFile(join(cwd, 'web_test.go'), await codeOf(page, 'go'))
  // These options reuse the build of `buildGo`.
  const env = { ...process.env, GOPROXY: 'off', CGO_ENABLED: '0' }
  const { stdout } = await run('go', ['test', '-v', '-vet=off', '-gcflags=all=-N -l -dwarf=false', '.'], { cwd, env })
  t.equal(stdout.match(/^--- PASS/gm)?.length, 2, stdout)
})

t.test('the tests for Python pass without a node', { skip: without('python3') }, async (t) => {
  await writeFile(join(cwd, 'test_web.py'), await codeOf(page, 'python'))
  const { stderr } = await run('python3', ['-S', '-m', 'unittest', 'test_web'], { cwd, env: pythonEnv })
  t.match(stderr, /^\.\.\n-+\nRan 2 tests in \S+\n\nOK\n$/)
})
