import { matches } from '../../test/support/matches.ts'
import type { ClientError } from './adapter.ts'
import { startSharedNode, testWriters } from './case.ts'
import { FaultProxy } from './fault-proxy.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()

testWriters('lists the violations of a schema, and does not repeat the write', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const place = { tenant: tenant.name, collection: 'settings', key: 'http' }
  await tenant.put('http', {})
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name, consumer: false })
  const schema = { properties: { timeoutMs: { type: 'integer' }, host: { maxLength: 10 } } }
  await node.put(`/tenants/${tenant.name}/collections/settings/schemas/ht*`, { schema })

  const data = { timeoutMs: '25O', host: 'x'.repeat(300) }
  const { violations } = (await node.put(`/tenants/${tenant.name}/collections/settings/keys/http`, { data })).body
  matches(t, violations, [
    { ...place, pointer: '/timeoutMs', rule: 'type', value: '25O', pattern: 'ht*', from: tenant.name },
    { ...place, pointer: '/host', rule: 'maxLength', excerpt: /^"xxx/ },
  ])
  const write = { ...place, text: JSON.stringify(data), body: { then: [{ ...place, data }] } }
  for (const call of ['put', 'patch', 'transaction']) {
    const error: ClientError = await replica.call(call, write).catch((error) => error)
    t.strictSame([error.code, error.violations], ['SCHEMA_VIOLATED', violations], call)
  }
  t.equal(proxy.requests.filter(({ method }) => method !== 'GET').length, 3)

  const valid = replica.call('put', { ...place, key: 'https', text: '{"timeoutMs":250}' })
  await t.rejects(replica.call('put', write), { code: 'SCHEMA_VIOLATED' })
  await replica.reached((await valid).revision)
  matches(t, await replica.dump(), [{ key: 'first' }, { key: 'http', text: '{}' }, { key: 'https' }], 'other writes succeed')
})
