import { matches } from '../../test/support/matches.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { hasDataOf, startSharedNode, testWriters } from './case.ts'
import { FaultProxy, hangUp, loseResponse, problem, respond } from './fault-proxy.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()

/** Returns all values that the key has had. */
async function historyOf (tenant: Tenant, key: string): Promise<unknown[]> {
  const { body } = await node.get(`/changes?tenant=${tenant.name}&collection=settings&key=${key}`)
  return body.changes.filter(({ type }: { type: string }) => type === 'put').map(({ data }: { data: unknown }) => data)
}

/** Returns the parameters of two calls that write the same key. */
function writesOf ({ name }: Tenant) {
  const place = { collection: 'settings', key: 'key' }
  return { put: { ...place, text: '1' }, transaction: { body: { compare: [], then: [{ tenant: name, ...place, data: 2 }] } } }
}

testWriters('applies each write once if the responses are lost', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  // When this change arrives, the stream of the client is open, so the fault below affects only writes.
  await replica.reached(await tenant.put('second', 2))
  const { length } = proxy.requests
  proxy.fault = loseResponse
  const keys = Array.from({ length: 20 }, (_, at) => `key-${at}`)
  const written = Promise.all(keys.map((key) => replica.call('put', { collection: 'settings', key, text: '1.0' })))
  const transaction = replica.call('transaction', {
    body: { compare: [], then: [{ tenant: tenant.name, collection: 'settings', key: 'both', data: 2 }] },
  })
  // At most three requests are first attempts: two for the keys, and one for the transaction.
  await waitFor(() => proxy.requests.length >= length + 5, 'several attempts')
  proxy.fault = null
  const revisions = (await written).map(({ revision }: { revision: number }) => revision)
  matches(t, await transaction, { succeeded: true })
  t.equal(new Set(revisions).size, keys.length)
  for (const key of keys) t.strictSame(await historyOf(tenant, key), [1], key)
  t.strictSame(await historyOf(tenant, 'both'), [2])
  await replica.reached(Math.max(...revisions))
  await hasDataOf(t, replica, node.url, tenant.name)
})

testWriters('sends concurrent writes in shared requests', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.reached(await tenant.put('second', 2))
  const writeRequests = (): number => proxy.requests.filter(({ url }) => url === '/changes').length
  // Until a request is repeated, no write can complete, so all of them wait at the same time.
  proxy.fault = hangUp
  const keys = Array.from({ length: 200 }, (_, at) => `key-${at}`)
  const written = Promise.all(keys.map((key) => replica.call('put', { collection: 'settings', key, text: '1' })))
  await waitFor(() => writeRequests() > 3, 'a repeated request')
  proxy.fault = null
  t.equal(new Set((await written).map(({ revision }: { revision: number }) => revision)).size, keys.length)
  t.ok(writeRequests() < keys.length / 2, `${writeRequests()} requests`)
})

testWriters('reports an unknown outcome if the retry of an applied write is denied', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.reached(await tenant.put('second', 2))
  const denials = [
    ['UNAUTHENTICATED', problem(401, 'UNAUTHENTICATED', node.app.database.clusterId!)],
    ['INVALID_RESPONSE', respond(308, '<html>moved</html>', { location: 'https://localhost/' })],
    ['INVALID_RESPONSE', respond(404, '{"code":404}', { 'content-type': 'application/json' })],
  ] as const
  for (const [name, parameters] of Object.entries(writesOf(tenant))) {
    for (const [code, deny] of denials) {
      proxy.fault = (exchange) => {
        if (exchange.request.method === 'POST') proxy.fault = deny
        loseResponse(exchange)
      }
      await t.rejects(replica.call(name, parameters), { code: 'OUTCOME_UNKNOWN' }, name)
      await t.rejects(replica.call(name, parameters), { code }, `${name} without an earlier attempt`)
    }
  }
})

testWriters('repeats a write if a proxy responds with status 200', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.reached(await tenant.put('second', 2))
  for (const body of ['<html>maintenance</html>\n', '{"status":"maintenance"}\n', '{"code":"BUSY","status":400}\n']) {
    for (const [name, parameters] of Object.entries(writesOf(tenant))) {
      proxy.fault = (exchange) => {
        if (exchange.request.method === 'POST') proxy.fault = null
        respond(200, body)(exchange)
      }
      await replica.call(name, parameters)
    }
  }
  t.strictSame(await historyOf(tenant, 'key'), [1, 2, 1, 2, 1, 2])
})

testWriters('reports an unknown outcome after the error document of a proxy', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.reached(await tenant.put('second', 2))
  const deny = problem(401, 'UNAUTHENTICATED', node.app.database.clusterId!)
  for (const body of ['{"title":"Gateway Timeout"}', '{"status":504,"code":"GATEWAY_TIMEOUT"}']) {
    for (const [name, parameters] of Object.entries(writesOf(tenant))) {
      proxy.fault = (exchange) => {
        if (exchange.request.method === 'POST') proxy.fault = deny
        respond(504, body, { 'content-type': 'application/problem+json' })(exchange)
      }
      await t.rejects(replica.call(name, parameters), { code: 'OUTCOME_UNKNOWN' }, `${name} ${body}`)
    }
  }
})

testWriters('writes to its own tenant with an idempotency key after a rename', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const renamed = new Tenant(node, `${tenant.name}-renamed`)
  await node.put(`/tenants/${tenant.name}`, { name: renamed.name })
  await replica.call('put', { collection: 'settings', key: 'key', text: '1', idempotencyKey: tenant.name })
  t.strictSame(await historyOf(renamed, 'key'), [1])
})

testWriters('repeats a write with the same idempotency key after the replica is disconnected', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const write = { collection: 'settings', key: 'key', text: '1', idempotencyKey: tenant.name }
  const first = await replica.call('put', write)
  await replica.close()
  t.strictSame(await replica.call('put', write), first)
})

testWriters('keeps unpaired surrogates in a value', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  await replica.call('put', { collection: 'settings', key: 'key', text: '"\ude00😀\ud83d"' })
  t.strictSame(await historyOf(tenant, 'key'), ['\ude00😀\ud83d'])
})

testWriters('adds a message to a change', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const message = 'Größe "1"'
  await replica.call('put', { collection: 'settings', key: 'first', text: '1', message })
  await replica.call('delete', { collection: 'settings', key: 'first', message })
  const { body } = await node.get(`/changes?tenant=${tenant.name}&key=first&collection=settings`)
  t.strictSame(body.changes.slice(-2).map((change: { message: string }) => change.message), [message, message])
})

testWriters('reads its own writes, and returns the errors of the server', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const first = { collection: 'settings', key: 'first' }
  const { revision } = await replica.call('put', { ...first, text: '{"a":1,"a":2}' })
  await replica.reached(revision)
  matches(t, await replica.dump(), [{ key: 'first', text: '{"a":1,"a":2}', revision }])
  await t.rejects(replica.call('put', { ...first, text: '2', ifRevision: revision - 1 }), { code: 'PRECONDITION_FAILED' })
  await t.rejects(replica.call('put', { ...first, collection: 'missing', text: '2' }), { code: 'COLLECTION_NOT_FOUND' })
  await replica.reached((await replica.call('delete', { ...first, ifRevision: revision })).revision)
  t.strictSame(await replica.dump(), [])
})

testWriters('reports an unknown outcome if no node responds in time', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  proxy.fault = hangUp
  const writing = replica.call('put', { collection: 'settings', key: 'first', text: '2', timeoutMs: 3000 })
  await t.rejects(writing, { code: 'OUTCOME_UNKNOWN' })
})
