import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { test, type Test } from 'tap'
import { version } from '../../../app/version.ts'
import type { Consumer } from '../../../model/consumer.ts'
import { blocksOf } from '../../../test/docs/code.ts'
import { freePort } from '../../../test/support/free-port.ts'
import { matches } from '../../../test/support/matches.ts'
import { keysPath, startNodeWithCollection, type TestNode } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { python, pythonEnv, withoutPythonTools as skip } from './tools.ts'

const folder = join(project, 'clients/python')
const [readiness, counters, job, pydantic, asyncio, gunicorn] =
  await blocksOf('clients/python/README.md', 'python') as [string, string, string, string, string, string]

/** Runs a module, and returns its output if it fails. */
function failureOf (command: string): Promise<string | null> {
  const options = { cwd: folder, env: pythonEnv }
  return new Promise((resolve) => {
    execFile(python, ['-m', ...command.split(' ')], options, (error, stdout) => resolve(error && `${stdout}${error}`))
  })
}

/** Starts a node on which `workers` is 1, and the code as `app.py`. */
async function start (t: Test, code: string, args = ['app.py']) {
  const node = await startNodeWithCollection(t)
  await setWorkers(node, 1)
  return { node, ...await startProgram(t, node, code, args) }
}

async function startProgram (t: Test, node: TestNode, code: string, args: string[]) {
  const cwd = tempDir(t)
  await writeFile(join(cwd, 'app.py'), code)
  const env = { ...pythonEnv, HOME: cwd, XDG_CACHE_HOME: '', CHANGEWELL_URL: node.url }
  const child = spawn(python, args, { cwd, env, stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = once(child, 'close')
  t.teardown(async () => {
    child.kill()
    await ended
  })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return { child, nextLine: async () => (await lines.next()).value }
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
  const options = { cwd: folder, env: { ...pythonEnv, TEST_NODE_URL: url } }
  const { stderr } = await promisify(execFile)(python, ['-m', 'unittest', 'discover', 'test'], options)
  // Unittest also succeeds if it finds no test, or skips some.
  t.match(stderr, /^Ran [1-9]\d* tests in \S+\n\nOK$/m)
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

test('the example for readiness confirms only an address that it can reach', { skip }, async (t) => {
  const node = await startNodeWithCollection(t)
  const setPort = async (port: number): Promise<number> =>
    (await node.put(`${keysPath}/database`, { data: { host: '127.0.0.1', port } })).body.revision
  await setPort(node.port)
  await startProgram(t, node, `${readiness}input()`, ['app.py'])
  await waitForConsumers(node, 1, ({ readiness }) => readiness?.state === 'ready')
  const bad = await setPort(await freePort())
  const [consumer] = await waitForConsumers(node, 1, ({ readiness }) => readiness?.state === 'starting')
  t.match(consumer!.readiness!.reason, /Connection refused/)
  t.ok(consumer!.revision < bad)
})

test('the example for a job stays listed only after a failed run', { skip }, async (t) => {
  const { node, child, nextLine } = await start(t, job)
  const ended = once(child, 'close')
  t.equal(await nextLine(), '1000 invoices for each worker')
  await ended
  await waitForConsumers(node, 0, () => true)
  const revision = await setWorkers(node, 0)
  await startProgram(t, node, `import sys; sys.excepthook = lambda *_: None\n${job}`, ['app.py'])
  const consumers = await waitForConsumers(node, 1, ({ state }) => state === 'failed')
  matches(t, consumers, [{ name: 'invoices', job: true, rejected: { revision, reason: /ZeroDivisionError/ } }])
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

test('each forked worker reports its own counters, with the example of the README', { skip }, async (t) => {
  const program = `${counters}
import os, sys
counts.update(total=2)
if os.fork() == 0:
    counts.update(total=5.9, failed=1, slow=100)
sys.stdin.read()`
  const { node, child } = await start(t, program, ['-Wignore', 'app.py'])
  const consumers = await waitForConsumers(node, 2, ({ requests }) => (requests?.total ?? 0) > 0)
  child.stdin.end()
  t.strictSame(consumers.map(({ requests }) => requests!).sort((a, b) => a.total - b.total),
    [{ total: 2, failed: 0, refused: 0, slow: 0 }, { total: 7, failed: 1, refused: 0, slow: 7 }])
})

/** Forks a worker for each line of its input. Each process prints its role and each value, and ends with the parent. */
const forkingProgram = `
import os, sys, threading
from changewell import Consumer, connect

acme = connect("acme", consumer=Consumer("café", sys.argv[1]))
parent_end, parent_life = os.pipe()

def follow(role):
    for snapshot in acme.watch():
        os.write(1, f"{role} {snapshot.get('settings', 'workers')}\\n".encode())

threading.Thread(target=follow, args=[sys.argv[1]], daemon=True).start()
for role in sys.stdin:
    if os.fork() == 0:
        os.close(parent_life)
        threading.Thread(target=follow, args=[role.strip()], daemon=True).start()
        os.read(parent_end, 1)
        os._exit(0)
`

test('a trial picks a parent together with its forked workers, and no other instance', { skip }, async (t) => {
  const { node, child, nextLine } = await start(t, forkingProgram, ['-Wignore', 'app.py', 'parent'])
  const nextLines = async (count: number) => (await Promise.all(Array.from({ length: count }, nextLine))).sort()
  child.stdin.write('a\nb\n')
  t.strictSame(await nextLines(3), ['a 1', 'b 1', 'parent 1'])
  await waitForConsumers(node, 3, () => true)
  // The cluster picks the oldest process first.
  const other = await startProgram(t, node, forkingProgram, ['app.py', 'other'])
  t.equal(await other.nextLine(), 'other 1')
  await waitForConsumers(node, 4, () => true)

  const changes = [{ tenant: 'acme', collection: 'settings', key: 'workers', data: 2 }]
  const { id } = (await node.post('/imports', { changes, stages: [{ ring: '5%', seconds: 3600 }] })).body
  t.strictSame(await nextLines(3), ['a 2', 'b 2', 'parent 2'])
  child.stdin.write('late\n')
  t.equal(await nextLine(), 'late 2', 'a new worker starts with the trial')
  await waitForConsumers(node, 5, ({ instance, trials }) => (instance === 'other') !== (trials?.includes(id) ?? false))

  await node.post(`/rollouts/${id}/abort`, {})
  t.strictSame(await nextLines(4), ['a 1', 'b 1', 'late 1', 'parent 1'], 'the fork has caused no snapshot')
  await setWorkers(node, 3)
  t.strictSame(await nextLines(4), ['a 3', 'b 3', 'late 3', 'parent 3'])
  t.equal(await other.nextLine(), 'other 3', 'the other instance has never had the trial')
})
