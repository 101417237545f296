/* Runs `dist`, which users get. Most other tests run a bundle that also contains the packages. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test, type Test } from 'tap'
import { containing, matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { start, type Installation } from './command.ts'
import { checkNode } from './installation.ts'

execFileSync(process.execPath, ['tools/build.js'], { cwd: project, stdio: 'pipe' })
const main = join(project, 'dist/app/main.js')
const built: Installation = { program: [process.execPath, main], cwd: project }

const nodeSettings = (t: Test) => ({ CHANGEWELL_PORT: '0', CHANGEWELL_PEER_PORT: '0', CHANGEWELL_DATA_DIR: tempDir(t) })

/** Runs `changewell` until it exits or prints the text. Returns a list of its ES modules and those of Node.js. */
async function modulesOf (t: Test, args: string[], text?: RegExp): Promise<string> {
  const folder = tempDir(t)
  const [list, hooks, recorder] = ['list', 'hooks.mjs', 'recorder.mjs'].map((name) => join(folder, name)) as [string, string, string]
  const prelude = `import { appendFileSync } from 'node:fs'
    const record = (line) => appendFileSync(${JSON.stringify(list)}, line + '\\n')`
  writeFileSync(hooks, `${prelude}
    export function load (url, context, next) {
      record(url)
      return next(url, context)
    }`)
  writeFileSync(recorder, `${prelude}
    import { register } from 'node:module'
    register(${JSON.stringify(pathToFileURL(hooks).href)})
    process.on('exit', () => record(process.moduleLoadList))`)
  const settings = { ...nodeSettings(t), NODE_OPTIONS: `--import=${pathToFileURL(recorder).href}` }
  const { child, waitForOutput, ended } = start(t, args, settings, built)
  if (text !== undefined) {
    await waitForOutput(text)
    child.kill('SIGTERM')
  }
  await ended
  return readFileSync(list, 'utf8')
}

test('runs a node with the parts that it loads on first use', (t) => checkNode(t, join(project, 'dist/app/bin.js')))

test('starts without packages that only a few commands or requests need', async (t) => {
  const get = await modulesOf(t, ['get', 'acme/settings', 'checkout', '--url', 'http://127.0.0.1:1'])
  t.match(get, '/node_modules/commander/')
  for (const name of ['env-schema', 'fastify', 'yaml']) t.notMatch(get, `/node_modules/${name}/`)
  const serve = await modulesOf(t, ['serve'], /node started/)
  t.match(serve, '/node_modules/fastify/', 'Fastify is an ordinary package')
  for (const name of ['@fastify/swagger', 'jose', 'openid-client', 'yaml']) t.notMatch(serve, `/node_modules/${name}/`)
  t.match(serve, 'NativeModule http,')
  t.notMatch(serve, /kubernetes-client|undici/)
})

test('loads each command, and the packages that they require on first use', async (t) => {
  const { url } = await startNodeProcess(t, {}, { program: main })
  const run = (...args: string[]) => start(t, args, { CHANGEWELL_URL: url }, built).ended
  matches(t, await run('completion', 'bash'), { code: 0, stderr: '' })
  await run('tenants', 'create', 'acme')
  matches(t, await run('history', 'acme', '--since', 'yesterday noon'), { code: 0, stdout: /acme/ })
})

test('logs a stack trace with the files and lines of the sources', async (t) => {
  const fault = `const listen = process.on
    process.on = function (name, listener) {
      if (name === 'disconnect') setTimeout((error) => { throw error }, 0, new AggregateError([new Error()], 'planted'))
      return listen.call(this, name, listener)
    }`
  const settings = { ...nodeSettings(t), NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(fault)}` }
  const { stdout } = await start(t, ['serve'], settings, built).ended
  const { err } = JSON.parse(/.*planted.*/.exec(stdout)![0])
  const file = 'cli/commands/node/serve.ts'
  const line = readFileSync(join(project, file), 'utf8').split("process.once('disconnect'")[0]!.split('\n').length
  t.match(err.stack, containing(`at start (${file}:${line})`))
  t.notMatch(JSON.stringify(err), '/dist/')
})

test('has the licenses of the packages that it contains', async (t) => {
  const text = readFileSync(join(project, 'dist/third-party-licenses.txt'), 'utf8')
  for (const name of ['@kubernetes/client-node', 'chrono-node', 'diff', 'typebox']) t.match(text, new RegExp(`^${name} \\d`, 'm'))
})
