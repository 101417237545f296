import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test, type Test } from 'tap'
import ts from 'typescript'
import { nodeFrameworks } from '../../prepare/npm.ts'
import { freePort } from '../../support/free-port.ts'
import { matches } from '../../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { blocksOf, codeOf } from '../code.ts'
import { installClient } from './install-client.ts'

const page = 'docs/clients/frameworks.md'
const skip = nodeFrameworks.missing

test('the documented example services receive new settings and report their health', { skip }, async (t) => {
  const root = tempDir(t)
  await symlink(nodeFrameworks.path('node_modules'), join(root, 'node_modules'))
  const folder = join(root, 'services')
  const [fastify, express] = await blocksOf(page, 'js') as [string, string]
  const services = { fastify, express, nestjs: compiled(await codeOf(page, 'ts')) }
  await installClient(folder)
  for (const [name, code] of Object.entries(services)) {
    await t.test(name, (t) => checkService(t, join(folder, name), code, name === 'nestjs'))
  }
})

/** Runs the code of a service in a new folder, and checks its responses. */
async function checkService (t: Test, folder: string, code: string, isNest: boolean): Promise<void> {
  const node = await startNodeWithCollection(t)
  const checkout = `${keysPath}/checkout`
  await node.put(checkout, { data: { currency: 'EUR' } })
  const port = await freePort()
  await mkdir(folder)
  await writeFile(join(folder, 'service.mjs'), code.replace('3000', String(port)))
  const env = { ...process.env, CHANGEWELL_URL: node.url, CHANGEWELL_CACHE: tempDir(t) }
  const service = spawn(process.execPath, ['service.mjs'], { cwd: folder, env, stdio: ['ignore', 'ignore', 'inherit'] })
  t.teardown(() => service.kill('SIGKILL'))

  const get = async (path: string) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`).catch(() => null)
    return { status: response?.status, text: await response?.text() }
  }
  await waitFor(async () => (await get('/settings/checkout')).text === '{"currency":"EUR"}', 'the service to start', 60)
  await node.put(checkout, { data: { currency: 'USD' } })
  await waitFor(async () => (await get('/settings/checkout')).text === '{"currency":"USD"}', 'the new value')
  t.equal((await get('/settings/missing')).status, 404)
  matches(t, await get('/health'), { status: 200, text: /"state":"current","revision":4,"confirmedAt":"20/ })
  t.match((await get('/metrics')).text, /^settings_age_seconds \d+(\.\d+)?$/m)
  await node.delete('/tenants/acme?recursive=true')
  await waitFor(async () => (await get('/health')).status === 503, 'the service to report the deleted tenant')

  service.kill('SIGTERM')
  const [exitCode, signal] = await once(service, 'exit') as [number | null, string | null]
  // Nest sends the signal again after the shutdown.
  matches(t, { exitCode, signal }, isNest ? { exitCode: null, signal: 'SIGTERM' } : { exitCode: 0, signal: null }, 'the service ends')
}

/** Compiles TypeScript with decorators, like the command line interface of Nest. */
function compiled (code: string): string {
  const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2023, experimentalDecorators: true }
  return ts.transpileModule(code, { compilerOptions }).outputText
}
