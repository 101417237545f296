import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test, type Test } from 'tap'
import { version } from '../../../app/version.ts'
import type { Consumer } from '../../../model/consumer.ts'
import { blocksOf } from '../../../test/docs/code.ts'
import { freePort } from '../../../test/support/free-port.ts'
import { keysPath, startNodeWithCollection, type TestNode } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { python, pythonEnv, withoutPythonTools as skip } from './tools.ts'

const folder = join(project, 'clients/python')
const [pydantic, asyncio, gunicorn] = await blocksOf('clients/python/README.md', 'python') as [string, string, string]

/** Runs a module, and returns its output if it fails. */
function failureOf (command: string, variables = {}): Promise<string | null> {
  const options = { cwd: folder, env: { ...pythonEnv, ...variables } }
  return new Promise((resolve) => {
    execFile(python, ['-m', ...command.split(' ')], options, (error, stdout) => resolve(error && `${stdout}${error}`))
  })
}

/** Starts a node on which `workers` is 1, and the code as `app.py`. */
async function start (t: Test, code: string, args = ['app.py']) {
  const node = await startNodeWithCollection(t)
  await setWorkers(node, 1)
  const cwd = tempDir(t)
  await writeFile(join(cwd, 'app.py'), code.replace('http://localhost:9000', node.url))
  const child = spawn(python, args, { cwd, env: { ...pythonEnv, HOME: cwd }, stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = once(child, 'close')
  t.teardown(async () => {
    child.kill()
    await ended
  })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return { node, child, nextLine: async () => (await lines.next()).value }
}

async function setWorkers (node: TestNode, data: unknown): Promise<number> {
  return (await node.put(`${keysPath}/workers`, { data })).body.revision
}

async function waitForConsumers (
  node: TestNode, count: number, condition: (each: Consumer) => boolean
): Promise<Consumer[]> {
  let consumers: Consumer[] = []
  await waitFor(async () => {
    consumers = (await node.get('/tenants/acme/consumers')).body.consumers
    return consumers.length === count && consumers.every(condition)
  }, `${count} consumers with ${condition}`, 90)
  return consumers
}

test('passes ruff and mypy, and has the version of the server', { skip }, async (t) => {
  for (const command of ['ruff check', 'ruff format --diff', 'mypy']) t.equal(await failureOf(command), null, command)
  t.match(await readFile(join(folder, 'pyproject.toml'), 'utf8'), `\nversion = "${version}"\n`)
})

test('passes its Python tests', { skip }, async (t) => {
  const { url } = await startNodeWithCollection(t)
  t.equal(await failureOf('unittest discover test', { TEST_NODE_URL: url }), null)
})

test('the example for pydantic-settings rejects an invalid value', { skip }, async (t) => {
  const { node, nextLine } = await start(t, `${pydantic}for each in acme.watch(): print(settings_of(each).workers)`)
  t.strictSame([await nextLine(), await nextLine()], ['1', '1'])
  await setWorkers(node, 'many')
  const [consumer] = await waitForConsumers(node, 1, ({ state }) => state === 'rejected')
  t.match(consumer!.rejected!.reason, /^settings\/workers: Input should be a valid integer/)
  await node.delete(`${keysPath}/workers`)
  t.equal(await nextLine(), '4')
})

test('the example for asyncio prints each value', { skip }, async (t) => {
  const { node, nextLine } = await start(t, asyncio)
  t.equal(await nextLine(), '1')
  await setWorkers(node, 2)
  t.equal(await nextLine(), '2')
})

test('each worker of gunicorn --preload follows changes, and is a consumer until it ends', { skip }, async (t) => {
  const address = `127.0.0.1:${await freePort()}`
  const { node, child } = await start(t, gunicorn, ['-m', 'gunicorn', '--preload', '--workers=2', `--bind=${address}`, 'app'])
  const check = async (value: number): Promise<void> => {
    const written = await setWorkers(node, value)
    await waitForConsumers(node, 3, ({ revision }) => revision >= written)
    const texts = await Promise.all(Array.from({ length: 10 }, async () => (await fetch(`http://${address}`)).text()))
    t.strictSame([...new Set(texts)], [String(value)])
  }
  const instances = (await waitForConsumers(node, 3, () => true)).map(({ instance }) => instance)
  await check(2)
  const workers = instances.filter((instance) => !instance.includes(`:${child.pid}:`))
  t.equal(workers.length, 2)
  // This signal replaces all workers.
  child.kill('SIGHUP')
  await waitForConsumers(node, 3, ({ instance }) => !workers.includes(instance))
  await check(3)
  child.kill()
  await waitForConsumers(node, 0, () => true)
})
