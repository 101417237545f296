import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test, type Test } from 'tap'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'
import { start, type Installation } from './command.ts'

/** The build for the tests contains its packages, so this test runs the sources. */
const sources: Installation = { program: [process.execPath, '--import=tsx', 'app/main.ts'], cwd: project }

/** Runs `changewell` until it exits or prints the text. Returns the packages that it has loaded as ES modules. */
async function packagesOf (t: Test, args: string[], text?: RegExp): Promise<Set<string>> {
  const folder = tempDir(t)
  const [list, hooks, recorder] = ['list', 'hooks.mjs', 'recorder.mjs'].map((name) => join(folder, name)) as [string, string, string]
  writeFileSync(list, '')
  writeFileSync(hooks, `import { appendFileSync } from 'node:fs'
    export function load (url, context, next) {
      appendFileSync(${JSON.stringify(list)}, url + '\\n')
      return next(url, context)
    }`)
  writeFileSync(recorder, `import { register } from 'node:module'
    register(${JSON.stringify(pathToFileURL(hooks).href)})`)
  const { child, waitForOutput, ended } = start(t, args, {
    NODE_OPTIONS: `--import=${pathToFileURL(recorder).href}`,
    CHANGEWELL_PORT: '0',
    CHANGEWELL_PEER_PORT: '0',
    CHANGEWELL_DATA_DIR: join(folder, 'data'),
  }, sources)
  if (text !== undefined) {
    await waitForOutput(text)
    child.kill('SIGTERM')
  }
  await ended
  return new Set([...readFileSync(list, 'utf8').matchAll(/\/node_modules\/((?:@[^/]+\/)?[^/]+)/g)].map(([, name]) => name!))
}

test('starts without packages that only a few commands or requests need', async (t) => {
  const get = await packagesOf(t, ['get', 'acme/settings', 'checkout', '--url', 'http://127.0.0.1:1'])
  t.ok(get.has('commander'))
  for (const name of ['chrono-node', 'env-schema', 'fastify', 'yaml']) t.notOk(get.has(name), name)
  const serve = await packagesOf(t, ['serve'], /node started/)
  t.ok(serve.has('fastify'))
  for (const name of ['@fastify/swagger', 'chrono-node', 'jose', 'openid-client', 'yaml']) t.notOk(serve.has(name), name)
})
