import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { runInThisContext } from 'node:vm'
import { buildSync } from 'esbuild'
import t from 'tap'
import { blocksOf } from '../../../test/docs/code.ts'
import { bundleOptions } from '../../../test/support/build.ts'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { project } from '../../../test/support/project.ts'
import { tempDir } from '../../../test/support/temp-dir.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { FaultProxy, hangUp, loseResponse, silence } from '../../contract/fault-proxy.ts'
import { Client, openReplica } from '../src/index.ts'

const node = await startNodeWithCollection(t)
await waitFor(() => node.app.database.clusterVersion >= 3, 'cluster version 3')
const client = new Client({ url: node.url, tenant: 'acme' })
const [lockExample] = await blocksOf('docs/start/locks.md', 'js')
const presenceExample = (await blocksOf('clients/node/README.md', 'js')).find((code) => code.includes('announce'))

async function keysOf (name: string): Promise<string[]> {
  return (await node.get(`${keysPath}?prefix=${name}/`)).body.keys.map(({ key }: { key: string }) => key)
}

function hasKeys (name: string, count: number): Promise<void> {
  return waitFor(async () => (await keysOf(name)).length === count, `${count} keys of ${name}`)
}

t.test('refuses options that it would ignore', async (t) => {
  const message = 'The option "timeoutMs" does not exist. The options are ttlSeconds, value, signal, wait.'
  await t.rejects(client.lock('settings', 'options', { timeoutMs: 1000 } as object), { name: 'TypeError', message })
  await t.rejects(client.election('settings', 'other').campaign('me', { ttl: 60 } as object), { message: /"ttl" does not exist/ })
  await t.rejects(client.lease({ ttl: 60 } as object), { message: /"ttl" does not exist/ })
  await t.rejects(client.lease(60 as never), { message: 'The options must be an object, but they are 60' })
})

t.test('reports a loss after a pause, before any timer has run', async (t) => {
  for (const [clock, method] of [[Date, 'now'], [performance, 'now']] as const) {
    const lock = await client.lock('settings', 'pause', { ttlSeconds: 600 })
    const now = clock[method].bind(clock)
    let pauseMs = 400_000
    const { restore } = t.capture(clock as typeof Date, method, () => now() + pauseMs)
    const before = lock.isHeld
    pauseMs = 481_000
    const after = lock.isHeld
    restore()
    t.strictSame([before, after, lock.signal.reason.code, lock.isHeld], [true, false, 'LEASE_UNCONFIRMED', false])
    t.match(lock.signal.reason.message, /was not renewed in time\. This process was paused/)
    t.strictSame(await keysOf('pause'), [lock.key], 'keeps the key until the release')
    await lock.release()
  }
})

t.test('leaves the queue when the signal aborts, and ignores the signal afterwards', async (t) => {
  const [first, second] = [new AbortController(), new AbortController()]
  const lock = await client.lock('settings', 'abort', { signal: first.signal })
  const waiting = client.lock('settings', 'abort', { signal: second.signal })
  await hasKeys('abort', 2)
  first.abort()
  second.abort(new Error('enough'))
  await t.rejects(waiting, { message: 'enough' })
  await t.rejects(client.lock('settings', 'abort', { signal: second.signal }), { message: 'enough' })
  t.equal(await client.lock('settings', 'abort', { wait: false }), undefined)
  t.strictSame([await keysOf('abort'), lock.isHeld], [[lock.key], true])
  await lock[Symbol.asyncDispose]()
  t.strictSame([await keysOf('abort'), lock.signal.reason.code], [[], 'CLOSED'])
})

t.test('joins the queue once if a response is lost, and again if its lease ends', async (t) => {
  const proxy = await FaultProxy.open(t, node.url)
  proxy.fault = (exchange) => {
    if (exchange.request.method !== 'PUT') return proxy.forward(exchange)
    proxy.fault = null
    loseResponse(exchange)
  }
  const first = await client.lock('settings', 'again')
  const waiting = new Client({ url: proxy.url, tenant: 'acme' }).lock('settings', 'again')
  await waitFor(() => proxy.positions.length > 0, 'the waiter')
  const [lost, ...others] = (await keysOf('again')).filter((key) => key !== first.key)
  t.strictSame(others, [])
  await node.delete(`/leases/${lost!.slice(-16)}`)
  await first.release()
  const second = await waiting
  t.strictSame(await keysOf('again'), [second.key])
  t.not(second.key, lost)
  await second.release()
})

t.test('continues to wait on another node if its node freezes', async (t) => {
  const proxies = [await FaultProxy.open(t, node.url), await FaultProxy.open(t, node.url)]
  const first = await client.lock('settings', 'frozen')
  const waiting = new Client({ url: proxies.map(({ url }) => url), tenant: 'acme' }).lock('settings', 'frozen', { ttlSeconds: 6 })
  await waitFor(() => proxies.some(({ positions }) => positions.length > 0), 'the waiter')
  const key = (await keysOf('frozen')).find((key) => key !== first.key)
  const frozen = proxies.find(({ positions }) => positions.length > 0)!
  // The request for the stream can still be on its way.
  await waitFor(() => frozen.requests.some(({ url }) => url.endsWith('/renew')), 'a renewal')
  frozen.fault = silence
  frozen.freeze()
  await first.release()
  const second = await waiting
  t.equal(second.key, key, 'keeps its lease')
  await second.release()
})

t.test('ends the lock of a replica whose tenant is renamed, and refuses its fenced writes', async (t) => {
  for (const name of ['live', 'next']) {
    await node.post('/tenants', { name })
    await node.post(`/tenants/${name}/collections`, { name: 'jobs' })
  }
  const replica = await openReplica({ url: node.url, tenant: 'live' })
  t.teardown(() => replica.close())
  const lock = await replica.lock('jobs', 'nightly', { ttlSeconds: 600 })
  await Promise.all([once(lock.signal, 'abort'), node.put('/tenants/live', { name: 'previous' })])
  await node.put('/tenants/next', { name: 'live' })
  t.equal(lock.signal.reason.message, 'The tenant live was renamed to previous.')
  t.equal((await replica.transaction({ compare: [lock.condition], then: [] })).succeeded, false)
  const successor = new Client({ url: node.url, tenant: 'live' })
  await replica.delete('jobs', lock.key)
  for (const contender of [successor, replica]) t.equal(await contender.lock('jobs', 'nightly', { wait: false }), undefined)
  await lock.release()
  await (await successor.lock('jobs', 'nightly')).release()
})

t.test('passes a lost lock on when its lease expires, if the holder does not release it', async (t) => {
  const lock = await client.lock('settings', 'forgotten', { ttlSeconds: 4 })
  await client.delete('settings', lock.key)
  const next = await client.lock('settings', 'forgotten')
  t.equal(lock.isHeld, false)
  t.equal((await node.get(`/leases/${lock.key.slice(-16)}`)).status, 404)
  await next.release()
})

t.test('keeps the process running while it waits, but not while it holds a lock', async (t) => {
  const outfile = join(tempDir(t), 'program.mjs')
  const contents = `import { Client } from './clients/node/src/index.ts'
    new Client({ url: '${node.url}', tenant: 'acme' }).lock('settings', 'process').then(({ isHeld }) => console.log(isHeld))`
  buildSync({ ...bundleOptions, stdin: { contents, resolveDir: project }, outfile })
  const lock = await client.lock('settings', 'process')
  const ended = promisify(execFile)(process.execPath, [outfile])
  await hasKeys('process', 2)
  await lock.release()
  t.strictSame({ ...await ended }, { stdout: 'true\n', stderr: '' })
})

t.test('writes a report only under the lock, with the example of the guide', async (t) => {
  await node.post('/tenants/acme/collections', { name: 'jobs' })
  const example = runInThisContext(`async (acme, createReport) => {\n${lockExample}}`)
  await example(client, () => 'first')
  await t.rejects(example(client, async ({ signal }: { signal: AbortSignal }) => {
    const [{ key }] = (await node.get('/tenants/acme/collections/jobs/keys?prefix=nightly/')).body.keys
    await Promise.all([once(signal, 'abort'), client.delete('jobs', key)])
    t.equal(signal.reason.code, 'LOCK_LOST')
    return 'second'
  }), { message: 'The lock was lost' })
  t.equal((await client.get('jobs', 'report'))!.value, 'first')
})

t.test('announces an instance again after an outage, with the example of the README', async (t) => {
  await node.post('/tenants/acme/collections', { name: 'instances' })
  const path = join(tempDir(t), 'presence.mjs')
  writeFileSync(path, presenceExample!.replace('ttlSeconds: 10', 'ttlSeconds: 2'))
  const { announce, addresses } = await import(path)
  const replica = await openReplica({ url: node.url, tenant: 'acme' })
  t.teardown(() => replica.close())
  const shows = (text: string): Promise<void> => waitFor(() => addresses(replica).join() === text, `the addresses "${text}"`)
  const proxy = await FaultProxy.open(t, node.url)
  const shutdown = new AbortController()
  const ended = announce(new Client({ url: proxy.url, tenant: 'acme' }), 'web-1', '10.0.0.1:80', shutdown.signal)
  await shows('10.0.0.1:80')
  proxy.fault = hangUp
  await shows('')
  proxy.fault = null
  await shows('10.0.0.1:80')
  shutdown.abort()
  await ended
  t.equal(await client.get('instances', 'web-1'), undefined)
})
