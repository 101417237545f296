import { matches } from '../../test/support/matches.ts'
import { startSharedNode, testWriters } from './case.ts'
import { FaultProxy, hangUp, loseResponse } from './fault-proxy.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()

testWriters('applies both formats of patches, and returns the errors of the server', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const replica = await adapter.open(t, { urls: [node.url], tenant: tenant.name })
  const place = { collection: 'settings', key: 'a/ü +?' }
  const message = 'Größe + "1" & €'
  const { revision: ifRevision } = await replica.call('put', { ...place, text: '{"id":12345678901234567890,"old":1,"list":[]}' })
  await replica.call('patch', { ...place, text: ' \n{"old":null,"rate":1.50}', ifRevision })
  const { revision } = await replica.call('patch', { ...place, text: '[{"op":"add","path":"/list/-","value":"😀"}]', message })
  await replica.reached(revision)
  matches(t, (await replica.dump()).find(({ key }) => key === place.key), { text: '{"id":12345678901234567890,"list":["😀"],"rate":1.50}', revision })
  t.equal((await node.get(`/changes/${revision}`)).body.message, message)
  await t.rejects(replica.call('patch', { ...place, text: '{}', ifRevision }), { code: 'PRECONDITION_FAILED' })
  await t.rejects(replica.call('patch', { ...place, text: '[{"op":"remove","path":"/old"}]' }), { code: 'PATCH_FAILED' })
  await t.rejects(replica.call('patch', { ...place, key: 'missing', text: '{}' }), { code: 'KEY_NOT_FOUND' })
  await t.rejects(replica.call('patch', { ...place, text: 'null' }), { message: /must be an object or an array/ })
})

testWriters('applies a patch once if its response is lost', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.reached(await tenant.put('list', []))
  const patch = { collection: 'settings', key: 'list', text: '[{"op":"add","path":"/-","value":1}]' }
  proxy.fault = (exchange) => {
    if (exchange.request.method === 'PATCH') proxy.fault = null
    loseResponse(exchange)
  }
  await replica.call('patch', patch)
  t.equal(proxy.requests.filter(({ url }) => url?.endsWith('/keys/list')).length, 2)
  const repeated = { ...patch, idempotencyKey: tenant.name }
  const first = await replica.call('patch', repeated)
  await replica.close()
  t.strictSame(await replica.call('patch', repeated), first)
  t.strictSame((await node.get(`/tenants/${tenant.name}/collections/settings/keys/list`)).body.data, [1, 1])
  proxy.fault = hangUp
  await t.rejects(replica.call('patch', { ...patch, timeoutMs: 3000 }), { code: 'OUTCOME_UNKNOWN' })
})
