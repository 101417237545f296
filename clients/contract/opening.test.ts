import type { Test } from 'tap'
import { tempDir } from '../../test/support/temp-dir.ts'
import { Adapter } from './adapter.ts'
import { startSharedNode, testClients } from './case.ts'
import { FaultProxy, hangUp, problem, respond, silence } from './fault-proxy.ts'
import type { OpenOptions } from './replica.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()
const clusterId = node.app.database.clusterId!
/** A case fails if the replica waits this long, because the call of the adapter ends earlier. */
const hourMs = 3_600_000

/** Stores a copy in which `first` is 1, and then sets the key to 2. */
async function outdatedCopy (t: Test, adapter: Adapter): Promise<{ proxy: FaultProxy, options: OpenOptions }> {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const options = { urls: [proxy.url], tenant: tenant.name, folder: tempDir(t) }
  await (await adapter.open(t, options)).close()
  await tenant.put('first', 2)
  return { proxy, options: { ...options, waitForCurrentMs: hourMs, timeoutMs: hourMs } }
}

/** Returns the state at the moment when the replica has opened, and the value of `first`. */
async function open (t: Test, adapter: Adapter, options: OpenOptions): Promise<[string, unknown]> {
  const replica = adapter.replica(t)
  const { state } = await replica.open(options)
  const found = await replica.call('get', { collection: 'settings', key: 'first' })
  // A library can store its copy in the background, and the next replica reads that file.
  await replica.close()
  return [state, found?.value]
}

testClients('opens with the new data if it waits for `current`', async (t, adapter) => {
  const { options } = await outdatedCopy(t, adapter)
  t.strictSame(await open(t, adapter, options), ['current', 2])
})

testClients('waits for `current` by default, but not with the time 0', async (t, adapter) => {
  const { proxy, options: { waitForCurrentMs, ...options } } = await outdatedCopy(t, adapter)
  proxy.fault = (exchange) => { setTimeout(() => proxy.forward(exchange), 100) }
  t.strictSame(await open(t, adapter, options), ['current', 2])
  proxy.fault = silence
  t.strictSame(await open(t, adapter, { ...options, waitForCurrentMs: 0 }), ['stale', 2])
  t.strictSame(await open(t, adapter, options), ['stale', 2], 'the default wait ends')
})

testClients('ends the default wait when each URL has failed', async (t, adapter) => {
  const { proxy, options: { waitForCurrentMs, ...options } } = await outdatedCopy(t, adapter)
  // A longer wait would see the second attempt, which follows within a second.
  const replica = adapter.replica(t)
  proxy.fault = (exchange) => {
    proxy.fault = (next) => { setTimeout(() => proxy.forward(next), 500) }
    respond(503)(exchange)
  }
  t.equal((await replica.open(options)).state, 'stale')
})

testClients('keeps the new data if the program crashes right after the open', async (t, adapter, language) => {
  const { proxy, options } = await outdatedCopy(t, adapter)
  const doomed = Adapter.start(t, language)
  await doomed.open(t, options)
  void doomed.call('crash').catch(() => {})
  await doomed.ended
  proxy.fault = hangUp
  t.strictSame(await open(t, adapter, { ...options, waitForCurrentMs: 0 }), ['stale', 2])
})

testClients('reaches the only working URL while it waits for `current`', async (t, adapter) => {
  const { proxy, options } = await outdatedCopy(t, adapter)
  // A pause after one of these responses would be longer than the wait.
  proxy.fault = problem(503, 'NOT_READY', clusterId, { 'retry-after': '30' })
  const urls = [...Array.from({ length: 30 }, (_, n) => `${proxy.url}/${n}`), node.url]
  t.strictSame(await open(t, adapter, { ...options, urls, waitForCurrentMs: 29_000 }), ['current', 2])
})

testClients('loads the tenant again while it waits for `current` if the history is gone', async (t, adapter) => {
  const { proxy, options } = await outdatedCopy(t, adapter)
  proxy.nextFault = problem(410, 'HISTORY_GONE', clusterId, { 'retry-after': '30' })
  t.strictSame(await open(t, adapter, { ...options, waitForCurrentMs: 29_000 }), ['current', 2])
})

testClients('opens with the copy from the disk when the wait for `current` ends', async (t, adapter) => {
  const { proxy, options } = await outdatedCopy(t, adapter)
  for (const fault of [silence, hangUp]) {
    proxy.fault = fault
    t.strictSame(await open(t, adapter, { ...options, waitForCurrentMs: 200 }), ['stale', 1])
  }
  t.strictSame(await open(t, adapter, { ...options, timeoutMs: 3000 }), ['stale', 1], 'the time limit also ends the wait')
})

testClients('does not wait for `current` after a node has rejected the request', async (t, adapter) => {
  const { proxy, options } = await outdatedCopy(t, adapter)
  proxy.fault = problem(401, 'UNAUTHENTICATED', clusterId)
  t.strictSame(await open(t, adapter, options), ['stale', 1])
  proxy.fault = null
  await node.delete(`/tenants/${options.tenant}?recursive=true`)
  t.strictSame(await open(t, adapter, options), ['gone', undefined])
})

testClients('waits for the first copy even if the wait for `current` is shorter', async (t, adapter) => {
  const { proxy, options } = await outdatedCopy(t, adapter)
  proxy.nextFault = respond(503)
  t.strictSame(await open(t, adapter, { ...options, folder: tempDir(t), waitForCurrentMs: 1 }), ['current', 2])
})
