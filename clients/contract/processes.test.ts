import t, { type Test } from 'tap'
import { freePort } from '../../test/support/free-port.ts'
import { matches } from '../../test/support/matches.ts'
import { startNode } from '../../test/support/node.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { testClients } from './case.ts'
import { FaultProxy, hangUp, respond, silence } from './fault-proxy.ts'
import type { Language } from './languages.ts'
import type { Replica } from './replica.ts'
import { Tenant } from './tenant.ts'

const node = await startNode(t)

testClients('opening without a copy fails when the time limit of the call ends', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const urls = [`http://127.0.0.1:${await freePort()}`]
  for (const fault of [silence, hangUp, respond(503)]) {
    const proxy = await FaultProxy.open(t, node.url)
    proxy.fault = fault
    urls.push(proxy.url)
  }
  await Promise.all(urls.flatMap((url) => [100, 500, 900].map(async (timeoutMs) => {
    const opening = adapter.open(t, { urls: [url], tenant: tenant.name, timeoutMs })
    await t.rejects(opening, { code: /^(UNREACHABLE|INVALID_RESPONSE)$/ })
  })))
})

testClients('opening waits for a server that starts later', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  proxy.fault = hangUp
  const opening = adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  // This time can include the start of the adapter.
  await waitFor(() => proxy.requests.length >= 2, 'two attempts', 90)
  proxy.fault = null
  matches(t, await (await opening).dump(), [{ key: 'first' }])
})

testClients('opening a tenant that does not exist fails with the error of the server', async (t, adapter) => {
  await t.rejects(adapter.open(t, { urls: [node.url], tenant: 'missing' }), { code: 'TENANT_NOT_FOUND' })
})

testClients('close() can be called twice, and during a connection attempt', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const options = { urls: [proxy.url], tenant: tenant.name, folder: tempDir(t) }
  const first = await adapter.open(t, options)
  t.equal(await first.close(), null)
  t.equal(await first.close(), null)
  matches(t, await first.status(), { state: 'closed' })
  proxy.fault = silence
  const { length } = proxy.requests
  const second = await adapter.open(t, options)
  await waitFor(() => proxy.requests.length > length, 'a request')
  t.equal(await second.close(), null)
  t.equal(await second.close(), null)
})

testClients('the process can end without close()', async (t, _adapter, language) => {
  const tenant = await Tenant.create(node)
  const adapter = Adapter.start(t, language)
  const urls = [node.url, `http://127.0.0.1:${await freePort()}`]
  await adapter.open(t, { urls, tenant: tenant.name, folder: tempDir(t) })
  await adapter.open(t, { urls, tenant: tenant.name })
  void adapter.call('exit').catch(() => {})
  await waitFor(() => adapter.process.exitCode !== null, 'the process to end')
  t.equal(adapter.process.exitCode, 0)
})

const count = 160

/**
 * The proxies and the node share one process, which accepts one connection in each turn. If requests wait there until
 * they time out, their retries keep the queue full. So the replicas open in batches, and the languages take turns.
 */
const batchSize = 10
let previous: Promise<unknown> = Promise.resolve()

testClients(`${count} replicas do not reconnect at the same time after a restart`, async (t, _adapter, language) => {
  const tested = previous.then(() => testReconnects(t, language))
  previous = tested.catch(() => {})
  await tested
})

async function testReconnects (t: Test, language: Language): Promise<void> {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const adapter = Adapter.start(t, language)
  const options = { urls: [proxy.url], tenant: tenant.name }
  const replicas: Replica[] = []
  while (replicas.length < count) {
    replicas.push(...await Promise.all(Array.from({ length: batchSize }, () => adapter.open(t, options))))
  }
  const revision = await tenant.put('second', 2)
  await Promise.all(replicas.map((replica) => replica.reached(revision)))
  const { length } = proxy.requests
  proxy.disconnect()
  // Each replica first catches up with its tenant. Its later requests must not count as further replicas.
  const returns = () => proxy.requests.slice(length).filter(({ url }) => url.startsWith('/tenants/'))
  await waitFor(() => returns().length >= count, 'the replicas to reconnect')
  const times = returns().map(({ receivedAt }) => receivedAt)
  // Random pauses of up to a second make this about 500 ms.
  const middleHalfMs = times[count * 3 / 4]! - times[count / 4]!
  t.ok(middleHalfMs > 250, `half of the requests arrive within ${Math.round(middleHalfMs)} ms`)
  const last = await tenant.put('third', 3)
  await Promise.all(replicas.map((replica) => replica.reached(last)))
  matches(t, await replicas.at(-1)!.dump(), [{ key: 'first' }, { key: 'second' }, { key: 'third' }])
}
