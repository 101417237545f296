import t, { test } from 'tap'
import { matches } from '../support/matches.ts'
import type { ApiResponse } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { addTenants, configOf, integer, setSchema, slowSchema, slowValue, startSchemaNode, violationsOf } from './support.ts'

// Most of these checks would never end on the main thread.
const node = await startSchemaNode(t, { writeTimeoutSeconds: 60 })
await addTenants(node, ['slow', 'other'])
await setSchema(node, 'other', '*', { items: integer })

const put = (tenant: string, key: string, data: unknown): Promise<ApiResponse> => node.put(`${configOf(tenant)}/keys/${key}`, { data })

/** Each level refers twice to the next one. */
function doubling (keyword: string, last: object): object {
  const level = (at: number): object => ({ [keyword]: [{ $ref: `#/$defs/${at + 1}` }, { $ref: `#/$defs/${at + 1}` }] })
  return { $ref: '#/$defs/0', $defs: Object.fromEntries(Array.from({ length: 60 }, (_, at) => [at, at === 59 ? last : level(at)])) }
}

test('ends slow checks, and serves the checked writes of other tenants in the meantime', async (t) => {
  const cases = { pattern: slowSchema, allOf: doubling('allOf', {}), anyOf: doubling('anyOf', integer), loop: { $ref: '#' } }
  for (const [key, schema] of Object.entries(cases)) await setSchema(node, 'slow', key, schema)
  let open = 4
  const slow = Object.keys(cases).map((key) => put('slow', key, slowValue).finally(() => { open-- }))
  await waitFor(async () => /^changewell_schema_jobs(\{.*\})? [1-9]/m.test((await node.get('/metrics')).text), 'a job')
  // The main thread accepts the first value. The others need a worker.
  const statuses = []
  for (const data of [[1], ['no'], Array.from({ length: 20_000 }, () => 1)]) statuses.push((await put('other', 'k', data)).status)
  t.strictSame(statuses, [201, 422, 200])
  t.ok(open > 0, 'the other tenant did not wait for all slow checks')
  matches(t, (await Promise.all(slow)).map(({ body }) => body), Object.keys(cases).map((pattern) => (
    { status: 422, code: 'SCHEMA_TOO_SLOW', from: 'slow', collection: 'config', pattern })))
  t.equal((await put('slow', 'pattern', 'aaa')).status, 201)
  t.equal((await node.delete(`${configOf('slow')}/schemas/loop`)).status, 200)
})

test('checks a huge list for equal items', async (t) => {
  await setSchema(node, 'slow', 'list', { uniqueItems: true })
  const items = Array.from({ length: 50_000 }, (_, id) => ({ id }))
  t.equal((await put('slow', 'list', items)).status, 201)
  t.strictSame(violationsOf(await put('slow', 'list', [...items, { id: 7 }])), ['slow list uniqueItems'])
})

test('reports only the first violation of a huge value', async (t) => {
  const response = await put('other', 'k', Array.from({ length: 300_000 }, () => ''))
  t.strictSame([violationsOf(response), response.body.truncated], [['other k/0 type'], true])
})

test('describes an error that thousands of alternatives repeat', async (t) => {
  await setSchema(node, 'slow', 'repeated', { ...doubling('anyOf', integer), $ref: '#/$defs/45' })
  const response = await put('slow', 'repeated', Object.fromEntries(Array.from({ length: 2000 }, (_, at) => [`k${at}`, 1])))
  t.strictSame([violationsOf(response), response.body.truncated], [['slow repeated type', 'slow repeated anyOf'], true])
})

test('lets writes continue after a new schema has failed on an existing value', async (t) => {
  await put('slow', 'stored', 1)
  t.equal((await node.put(`${configOf('slow')}/schemas/stored`, { schema: { $ref: '#' } })).body.code, 'SCHEMA_TOO_SLOW')
  t.equal((await put('slow', 'stored', 2)).status, 200)
})

test('gives each of many concurrent writes its own result from a worker', async (t) => {
  await setSchema(node, 'slow', 'many-*', slowSchema)
  for (const [round, [odd, code]] of [['aa', undefined], ['b', 'SCHEMA_VIOLATED'], [slowValue, 'SCHEMA_TOO_SLOW']].entries()) {
    const values = Array.from({ length: 30 }, (_, at) => at === 20 ? odd : 'a')
    const responses = await Promise.all(values.map((data, at) => put('slow', `many-${round}-${at}`, data)))
    t.strictSame(responses.map(({ body }) => body.code), values.map((data) => data === odd ? code : undefined))
  }
})
