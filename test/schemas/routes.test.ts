import t, { test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { addTenants, configOf, integer, setSchema, startSchemaNode, violationsOf } from './support.ts'

const identities = {
  root: { read: ['*'], write: ['*'] },
  reader: { read: ['seen/child'] },
  writer: { write: ['seen/child'] },
  owner: { read: ['seen/child'], write: ['seen/child'] },
}
const node = await startSchemaNode(t, files(t, { tokens: Object.keys(identities), policy: { identities } }).config)
const send = node.request.bind(node)
node.request = (method, url, body, headers) => send(method, url, body, { ...bearer('root'), ...headers })

test('sets, lists and removes schemas, with history and authors', async (t) => {
  await addTenants(node, ['life'])
  const path = `${configOf('life')}/schemas`
  const text = '{"maximum":9223372036854775807,"title":"é"}'
  const { body: { revision } } = await node.put(`${path}/db.*`, `{ "schema": ${text.replace(',', ' ,\n')}, "message": "Limit" }`)
  const listed = `{"pattern":"db.*","from":"life","revision":${revision},"schema":${text}}`
  t.equal((await node.get(`${path}/db.*`)).text, listed)
  t.equal((await node.get(path)).text, `{"schemas":[${listed}]}`)
  matches(t, await node.newest(1), [{ type: 'collection-update', author: 'root', message: 'Limit', data: { pattern: 'db.*' } }])
  t.equal((await node.get(`${path}/db.a`)).body.code, 'SCHEMA_NOT_FOUND')
  t.equal((await node.delete(`${path}/db.*`)).body.revision, revision + 1)
  t.equal((await node.delete(`${path}/db.*`)).body.code, 'SCHEMA_NOT_FOUND')
  t.equal((await node.put(`${configOf('life')}/keys/db.a`, { data: 1e30 })).status, 201)
})

test('binds descendants, which can add rules but not remove them', async (t) => {
  await addTenants(node, ['tree', 'tree/a', 'tree/a/b', 'treetop'])
  await setSchema(node, 'tree', '*', integer)
  await setSchema(node, 'tree/a', '*', true)
  await setSchema(node, 'tree/a', 'db.*', { maxLength: 1 })
  const { body } = await node.put(`${configOf('tree/a/b')}/keys/db.port`, { data: '25O' })
  const common = { tenant: 'tree/a/b', collection: 'config', key: 'db.port', pointer: '', value: '25O' }
  t.strictSame(body.violations, [
    { ...common, rule: 'maxLength', message: 'must not have more than 1 characters', pattern: 'db.*', from: 'tree/a' },
    { ...common, rule: 'type', message: 'must be integer', pattern: '*', from: 'tree' },
  ])
  t.equal((await node.delete(`${configOf('tree/a/b')}/schemas/*`)).status, 404)
  t.equal((await node.put(`${configOf('treetop')}/keys/db.port`, { data: '25O' })).status, 201)
  await node.post('/tenants/tree/collections', { name: 'other' })
  t.equal((await node.put('/tenants/tree/collections/other/keys/k', { data: '25O' })).status, 201)
})

test('lists the existing values that violate a new schema, and fails unless forced', async (t) => {
  await addTenants(node, ['old', 'old/a'])
  const values = [['old', 'db.x', 'no'], ['old', 'db.y', 1], ['old', 'other', 'no'], ['old/a', 'db.z', 1.5], ['old/a', 'db.gone', 'no']]
  await node.post('/changes', { changes: values.map(([tenant, key, data]) => ({ tenant, collection: 'config', key, data })) })
  await node.delete(`${configOf('old/a')}/keys/db.gone`)
  const before = await node.revision()
  for (const [query, status] of [['', 422], ['?dryRun=true', 422], ['?dryRun=true&force=true', 200]] as const) {
    const response = await node.put(`${configOf('old')}/schemas/db.*${query}`, { schema: integer })
    t.strictSame([response.status, violationsOf(response)], [status, ['old db.x type', 'old/a db.z type']], query)
  }
  t.strictSame((await node.put(`${configOf('old')}/schemas/db.y?dryRun=true`, { schema: integer })).body, { violations: [] })
  t.equal(await node.revision(), before)
  t.equal((await node.put(`${configOf('old')}/schemas/db.*?force=true`, { schema: integer })).status, 200)
  t.equal((await node.put(`${configOf('old')}/keys/db.x`, { data: 'no' })).status, 422)
  t.equal((await node.delete(`${configOf('old')}/keys/db.x`)).status, 200)
})

test('checks all pages of a large collection, and says that a long list is cut', async (t) => {
  await addTenants(node, ['large'])
  const batch = (from: number, data: unknown): object => ({
    changes: Array.from({ length: 900 }, (_, at) => ({ tenant: 'large', collection: 'config', key: `k${from + at}`, data })),
  })
  for (const from of [1000, 2000, 3000]) await node.post('/changes', batch(from, 1))
  await node.put(`${configOf('large')}/keys/last`, { data: 'no' })
  const one = await node.put(`${configOf('large')}/schemas/*`, { schema: integer })
  t.strictSame([violationsOf(one), one.body.truncated], [['large last type'], undefined])
  const many = await node.put(`${configOf('large')}/schemas/*`, { schema: false })
  t.strictSame([many.body.violations.length, many.body.truncated], [100, true])
  await setSchema(node, 'large', 'k*', integer)
  const write = await node.post('/changes', batch(1000, 'no'))
  t.strictSame([write.body.violations.length, write.body.truncated, write.body.violations[0].key], [100, true, 'k1000'])
})

test('refuses an invalid schema, also if it is forced', async (t) => {
  await addTenants(node, ['bad'])
  const path = `${configOf('bad')}/schemas/k`
  for (const query of ['', '?force=true']) {
    matches(t, (await node.put(path + query, { schema: { maximun: 1 } })).body, { code: 'INVALID_SCHEMA', detail: /Did you mean "maximum"/ })
  }
  for (const body of ['{"schema":null}', '{"schema":"true"}', '{"schema":[]}', '{}', '[]', '', '{"schema":{"a":1,"a":2}}', { schema: { title: 'x'.repeat(300_000) } }]) {
    t.equal((await node.put(path, body)).status, 400, JSON.stringify(body).slice(0, 40))
  }
  t.equal((await node.put(`${path}${'k'.repeat(256)}`, { schema: true })).body.field, 'pattern')
  t.equal((await node.put('/tenants/bad/collections/none/schemas/k', { schema: true })).body.code, 'COLLECTION_NOT_FOUND')
  t.strictSame((await node.get(`${configOf('bad')}/schemas`)).body, { schemas: [] })
})

test('treats __proto__ as a name', async (t) => {
  await addTenants(node, ['proto'])
  await setSchema(node, 'proto', '__proto__', JSON.parse('{"properties":{"__proto__":{"type":"integer"}}}'))
  const put = (key: string, value: string): Promise<any> => node.put(`${configOf('proto')}/keys/${key}`, `{"data":{"__proto__":${value}}}`)
  t.strictSame(violationsOf(await put('__proto__', '"no"')), ['proto __proto__/__proto__ type'])
  t.strictSame([(await put('__proto__', '1')).status, (await put('constructor', '"no"')).status], [201, 201])
})

test('checks a value without writing it, also for a collection that does not exist', async (t) => {
  await addTenants(node, ['editor'])
  await node.post('/tenants', { name: 'editor/child' })
  await setSchema(node, 'editor', 'http', { properties: { port: integer }, required: ['host'] })
  const before = await node.revision()
  const check = (data: unknown): Promise<any> => node.post(`${configOf('editor/child')}/keys/http/check`, { data })
  t.strictSame(violationsOf(await check({ port: '1' })), ['editor/child http required', 'editor/child http/port type'])
  t.strictSame((await check({ host: 'a' })).body, { violations: [] })
  t.equal(await node.revision(), before)
})

test('shows the schemas of an ancestor only to callers that need them', async (t) => {
  await addTenants(node, ['seen', 'seen/child'])
  await setSchema(node, 'seen', 'k', integer)
  const countFor = async (name: string): Promise<number> => (await node.get(`${configOf('seen/child')}/schemas`, bearer(name))).body.schemas.length
  t.strictSame([await countFor('root'), await countFor('owner'), await countFor('reader')], [1, 1, 0])
  t.equal((await node.get(`${configOf('seen/child')}/schemas/k`, bearer('reader'))).status, 404)
  await node.request('PUT', `${configOf('seen')}/sharing`)
  t.equal(await countFor('reader'), 1)

  await t.test('a caller without the read role learns nothing about stored values', async (t) => {
    await node.put(`${configOf('seen/child')}/keys/password`, { data: 'secret' })
    for (const pattern of ['^s', '^x']) {
      t.equal((await node.put(`${configOf('seen/child')}/schemas/password`, { schema: { pattern } }, bearer('writer'))).status, 403)
    }
    const forced = await node.put(`${configOf('seen/child')}/schemas/password?force=true`, { schema: integer }, bearer('writer'))
    t.strictSame(Object.keys(forced.body), ['revision', 'timestamp'])
  })

  await t.test('a receipt shows violations only to callers with a role on their tenant', async (t) => {
    const { receipt } = (await node.put(`${configOf('seen')}/keys/k?ack=queue`, { data: 'secret' })).body
    await waitFor(async () => (await node.get(`/receipts/${receipt}`)).text.includes('secret'), 'the violation')
    t.notMatch((await node.get(`/receipts/${receipt}`, bearer('owner'))).text, /secret/)
  })
})

test('refuses schemas until all members support them', async (t) => {
  const old = await startNode(t, { clusterVersionMax: 1 })
  await addTenants(old, ['acme'])
  for (const query of ['', '?force=true', '?dryRun=true']) {
    t.equal((await old.put(`${configOf('acme')}/schemas/k${query}`, { schema: true })).body.code, 'CLUSTER_VERSION_TOO_LOW')
  }
})

test('rejects a collection name that is too long', async (t) => {
  await addTenants(node, ['long'])
  const path = `/tenants/long/collections/${'c'.repeat(2000)}`
  for (const { body } of [await node.get(`${path}/schemas`), await node.post(`${path}/keys/k/check`, { data: 1 })]) {
    t.strictSame([body.code, body.field], ['INVALID_FIELD', 'collection'])
  }
})
