import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { test, type Test } from 'tap'
import { withoutJdk } from '../../../clients/contract/java-classes.ts'
import { python, withoutPythonTools } from '../../../clients/python/test/tools.ts'
import { buildGo } from '../../support/go.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { project } from '../../support/project.ts'
import { without } from '../../support/requirements.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { blocksOf, codeOf } from '../code.ts'
import { installClient } from './install-client.ts'

test('the program for Node.js prints the documented output', async (t) => {
  const folder = tempDir(t)
  await installClient(folder)
  await checkOutput(t, 'docs/start/node.md', 'js', async (code) => {
    await writeFile(join(folder, 'settings.mjs'), code)
    return [process.execPath, join(folder, 'settings.mjs')]
  })
})

test('the program for Java prints the documented output', { skip: withoutJdk }, async (t) => {
  const folder = tempDir(t)
  await checkOutput(t, 'docs/start/java.md', 'java', async (code) => {
    const program = join(folder, 'Settings.java')
    await writeFile(program, code)
    const sources = join(project, 'clients/java/src/main/java')
    await promisify(execFile)('javac', ['-d', folder, '-cp', sources, program])
    return ['java', '-cp', folder, 'Settings']
  })
})

test('the program for Go installs from Git, and prints the documented output', { skip: without('go') }, async (t) => {
  const [cwd, page] = [tempDir(t), 'docs/start/go.md']
  const env = { ...await gitServer(t, 'clients/go'), GOMODCACHE: tempDir(t), GOFLAGS: '-modcacherw', GOPROXY: 'off' }
  await checkOutput(t, page, 'go', async (code) => {
    await writeFile(join(cwd, 'main.go'), code)
    const [create, install] = await blocksOf(page, 'sh')
    // The folder `vendor` lets the build work without the temporary module cache.
    await promisify(execFile)('sh', ['-ec', `${create}${install}go mod vendor`], { cwd, env })
    await buildGo(cwd, ['.'])
    return [join(cwd, 'settings')]
  })
})

test('the program for Python installs from Git, and prints the documented output', { skip: withoutPythonTools }, async (t) => {
  const [cwd, page] = [tempDir(t), 'docs/start/python.md']
  const env = { ...await gitServer(t, 'clients/python'), PATH: `${dirname(python)}:${process.env.PATH}` }
  const command = `${(await codeOf(page, 'sh')).trim()} --target . --no-index --no-build-isolation --disable-pip-version-check`
  await promisify(execFile)('sh', ['-ec', `${command}; test -f changewell/py.typed`], { cwd, env })
  await checkOutput(t, page, 'python', async (code) => {
    await writeFile(join(cwd, 'settings.py'), code)
    return [python, '-S', join(cwd, 'settings.py')]
  })
})

/** Commits a folder to a new repository. Returns variables with which Git uses it for the URL in the manual. */
async function gitServer (t: Test, folder: string): Promise<NodeJS.ProcessEnv> {
  const root = tempDir(t)
  const cwd = join(root, 'changewell.git')
  await cp(join(project, folder), join(cwd, folder), { recursive: true })
  await writeFile(join(root, 'config'), `
    [user] name = test
    [user] email = test@example.com
    [protocol] allow = never
    [protocol "file"] allow = always
    [url "file://${root}/"] insteadOf = https://git.example.com/`)
  const env = { ...process.env, GIT_CONFIG_GLOBAL: join(root, 'config') }
  await promisify(execFile)('sh', ['-ec', 'git init -b main; git add .; git commit -m client'], { cwd, env })
  return env
}

/** Follows the steps of a page: starts the program, changes the value, stops the node, and starts the program again. */
async function checkOutput (
  t: Test, page: string, language: string, prepare: (code: string) => Promise<[string, ...string[]]>
): Promise<void> {
  const [first, second] = await blocksOf(page, '')
  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/checkout`, { data: { currency: 'EUR' } })
  const [program, ...args] = await prepare((await codeOf(page, language)).replace('http://localhost:9000', node.url))
  const cwd = tempDir(t)
  const env = { ...process.env, CHANGEWELL_URL: node.url, CHANGEWELL_CACHE: tempDir(t) }
  const start = () => {
    const child = spawn(program, args, { cwd, env, stdio: ['ignore', 'pipe', 'inherit'] })
    t.teardown(() => child.kill('SIGKILL'))
    const output = { child, text: '' }
    child.stdout.setEncoding('utf8').on('data', (text: string) => { output.text += text })
    return output
  }

  const running = start()
  await waitFor(() => running.text.includes('\n'), 'the first line', 60)
  await node.put(`${keysPath}/checkout`, { data: { currency: 'USD' } })
  await waitFor(() => running.text.split('\n').length > 2, 'the change')
  t.equal(running.text, first)
  running.child.kill('SIGTERM')
  await once(running.child, 'exit')
  await node.app.close()
  const restarted = start()
  await waitFor(() => restarted.text.includes('\n'), 'the value from the copy', 60)
  t.equal(restarted.text, second)
}
