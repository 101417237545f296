import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { files, tokenOf } from '../../test/auth/files.ts'
import { matches } from '../../test/support/matches.ts'
import { startNode } from '../../test/support/node.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { hasDataOf, startSharedNode, testClients, testWriters } from './case.ts'
import { FaultProxy, hangUp, lag, silence } from './fault-proxy.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()
const clusterId = node.app.database.clusterId!

testClients('notices a dead connection, and continues after the last step', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.reached(await tenant.put('before', 1))
  await replica.steps()
  const { length } = proxy.positions
  proxy.freeze()
  await tenant.put('after', 2)
  await hasDataOf(t, replica, node.url, tenant.name)
  matches(t, await replica.steps(), [{ changes: [{ type: 'put', key: 'after', text: '2' }] }])
  t.notOk(proxy.positions.slice(length).includes(0), 'the client does not read the whole tenant again')
})

testClients('uses another node if the first one accepts connections but does not respond', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxies = await Promise.all([1, 2].map(() => FaultProxy.open(t, node.url)))
  const replica = await adapter.open(t, { urls: proxies.map(({ url }) => url), tenant: tenant.name })
  const [used] = proxies.filter(({ positions }) => positions.length > 0)
  used!.fault = silence
  used!.disconnect()
  await replica.reached(await tenant.put('after', 2))
  await hasDataOf(t, replica, node.url, tenant.name)
})

testWriters('stays with a node that closes an idle connection just as a request arrives', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxies = await Promise.all([1, 2].map(() => FaultProxy.open(t, node.url)))
  // The first feed uses the connection that has found the tenant.
  for (const proxy of proxies) proxy.nextFault = hangUp
  const replica = await adapter.open(t, { urls: proxies.map(({ url }) => url), tenant: tenant.name })
  await replica.reached(await tenant.put('after', 2))
  t.strictSame(proxies.map(({ catchUps }) => catchUps).sort(), [0, 2])
  t.ok(proxies.some(({ positions }) => positions.length === 0), 'the other node has no stream')
})

testClients('follows the feed if the request for the members gets no response', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url, 'hide')
  proxy.fault = (exchange) => exchange.request.url === '/cluster' ? silence(exchange) : proxy.forward(exchange)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.reached(await tenant.put('after', 2))
  t.equal(proxy.positions.length, 2, 'the first attempt succeeds')
})

testClients('keeps its copy while the node lags, and continues later', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  const copy = await replica.dump()
  await replica.steps()
  const { length } = proxy.positions
  proxy.fault = lag(clusterId)
  proxy.disconnect()
  await waitFor(() => proxy.positions.length >= length + 3, 'three attempts')
  await waitFor(async () => (await replica.status()).problem?.code === 'REVISION_AHEAD', 'the problem in the status')
  matches(t, await replica.status(), { state: 'stale' })
  t.strictSame(await replica.dump(), copy)
  proxy.fault = null
  await replica.reached(await tenant.put('after', 2))
  matches(t, await replica.steps(), [{ changes: [{ type: 'put', key: 'after' }] }])
  t.notOk(proxy.positions.slice(length).includes(0), 'the client does not read the whole tenant again')
})

testClients('switches from a lagging node to an up-to-date node', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxies = await Promise.all([1, 2].map(() => FaultProxy.open(t, node.url)))
  const replica = await adapter.open(t, { urls: proxies.map(({ url }) => url), tenant: tenant.name })
  const [used] = proxies.filter(({ positions }) => positions.length > 0)
  used!.fault = lag(clusterId)
  used!.disconnect()
  await replica.reached(await tenant.put('after', 2))
  await hasDataOf(t, replica, node.url, tenant.name)
})

testClients('becomes current on an empty tenant', async (t, adapter) => {
  const name = `empty-${adapter.process.pid}`
  await node.post('/tenants', { name })
  const replica = await adapter.open(t, { urls: [node.url], tenant: name })
  await waitFor(async () => (await replica.status()).state === 'current', 'the state `current`')
  matches(t, await replica.status(), { problem: null, confirmedAt: String })
  t.strictSame(await replica.dump(), [])
})

testClients('resumes at its revision after 401 and a new token', async (t, adapter) => {
  const { config } = files(t, { tokens: ['reader'] })
  const node = await startNode(t, config)
  const authorization = { authorization: `Bearer ${tokenOf('reader')}` }
  await node.post('/tenants', { name: 'acme' }, authorization)
  const proxy = await FaultProxy.open(t, node.url)
  const tokenFile = join(tempDir(t), 'token')
  writeFileSync(tokenFile, tokenOf('reader'))
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: 'acme', tokenFile })
  await replica.reached((await node.post('/tenants/acme/collections', { name: 'a' }, authorization)).body.revision)
  const { length } = proxy.positions
  writeFileSync(tokenFile, tokenOf('expired'))
  proxy.disconnect()
  await waitFor(async () => (await replica.status()).problem?.code === 'UNAUTHENTICATED', 'the problem in the status')
  const { body } = await node.post('/tenants/acme/collections', { name: 'b' }, authorization)
  writeFileSync(tokenFile, tokenOf('reader'))
  await replica.reached(body.revision)
  matches(t, await replica.status(), { state: 'current', problem: null })
  t.notOk(proxy.positions.slice(length).includes(0), 'the client does not read the whole tenant again')
})
