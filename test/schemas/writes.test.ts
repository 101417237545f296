import { Agent, request } from 'node:http'
import t, { test } from 'tap'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import type { Operation } from '../../model/types.ts'
import { matches } from '../support/matches.ts'
import type { ApiResponse } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { startHook } from '../webhooks/hook.ts'
import { addTenants, configOf, integer, setSchema, startSchemaNode, violationsOf } from './support.ts'

const node = await startSchemaNode(t)
await addTenants(node, ['acme', 'acme/dev'])
await setSchema(node, 'acme', '*', { type: 'object', properties: { port: integer } })
const keys = `${configOf('acme/dev')}/keys`
await node.put(`${keys}/k`, { data: { port: 1 } })
const { id } = (await node.get('/tenants/acme%2Fdev')).body

const good = { tenant: 'acme/dev', collection: 'config', key: 'other', data: { port: 2 } }
const bad = { ...good, key: 'k', data: { port: '25O' } }

test('refuses an invalid value in each kind of write, and writes nothing', async (t) => {
  const writes: Record<string, () => Promise<ApiResponse>> = {
    put: () => node.put(`${keys}/k`, { data: bad.data }),
    'put with ack=leader': () => node.put(`${keys}/k?ack=leader`, { data: bad.data }),
    'tenant id': () => node.put(`${configOf(id)}/keys/k`, { data: bad.data }),
    'merge patch': () => node.request('PATCH', `${keys}/k`, bad.data, { 'content-type': 'application/merge-patch+json' }),
    'JSON patch': () => node.request('PATCH', `${keys}/k`, [{ op: 'add', path: '/port', value: '25O' }], { 'content-type': 'application/json-patch+json' }),
    change: () => node.post('/changes', bad),
    batch: () => node.post('/changes', { changes: [good, bad] }),
    'value that the batch replaces': () => node.post('/changes', { changes: [bad, { ...good, key: 'k' }] }),
    then: () => node.post('/transactions', { then: [good, bad], else: [good] }),
    else: () => node.post('/transactions', { then: [good], else: [bad] }),
    import: () => node.post('/imports', { changes: [good, bad] }),
    'dry run': () => node.post('/imports', { changes: [good, bad], dryRun: true }),
  }
  const before = await node.revision()
  for (const [name, write] of Object.entries(writes)) {
    const response = await write()
    t.strictSame([response.status, response.body.code, violationsOf(response)], [422, 'SCHEMA_VIOLATED', ['acme/dev k/port type']], name)
  }
  t.strictSame(violationsOf(await node.put(`${keys}/k/text`, 'port', { 'content-type': 'text/plain' })), ['acme/dev k type'])
  t.strictSame(violationsOf(await node.post('/changes', { ...good, data: undefined })), ['acme/dev other type'], 'a put without data stores null')
  t.strictSame(violationsOf(await node.put(`${keys}/k`, '{"data":{"port":"x","port":1}}')), ['acme/dev k/port duplicateMember'])
  t.equal(await node.revision(), before)
  t.equal((await node.post('/changes', { ...bad, key: undefined })).status, 201, 'an event stores no value')
  t.match((await node.get('/metrics')).text, /changewell_schema_refusals_total\{code="SCHEMA_VIOLATED"\} 14/)
})

test('checks puts on the fast path', async (t) => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.teardown(() => agent.destroy())
  let routed = 0
  const count = (): void => { routed++ }
  node.app.server.on('request', count)
  const statuses = []
  for (const port of [1, 2, 3, 4, 'no', 5]) {
    statuses.push(await new Promise((resolve) => {
      request(`${node.url}${keys}/k`, { method: 'PUT', agent, headers: { 'content-type': 'application/json' } }, (response) => {
        response.resume().on('end', () => resolve(response.statusCode))
      }).end(JSON.stringify({ data: { port } }))
    }))
  }
  node.app.server.off('request', count)
  t.strictSame(statuses, [200, 200, 200, 200, 422, 200])
  t.ok(routed < 4, 'the last requests bypassed Fastify')
})

test('fails only the invalid lines of a bulk write', async (t) => {
  const lines = [good, bad, good, bad, good].map((line) => JSON.stringify(line)).join('\n')
  const { text } = await node.post('/changes', lines, { 'content-type': 'application/x-ndjson' })
  const outcomes = text.trim().split('\n').map((line) => violationsOf({ body: JSON.parse(line) }).join() || Object.keys(JSON.parse(line))[0])
  t.strictSame(outcomes, ['revision', 'acme/dev k/port type', 'revision', 'acme/dev k/port type', 'revision'])
})

test('reports the violations of a queued write in its receipt, and sends the next write', async (t) => {
  const outcomes = []
  for (const change of [bad, { ...bad, tenant: '999999' }, good]) {
    const { receipt } = (await node.post('/changes?ack=queue', change)).body
    await waitFor(async () => (await node.get(`/receipts/${receipt}`)).body.state !== 'pending', 'the outcome')
    outcomes.push((await node.get(`/receipts/${receipt}`)).body)
  }
  matches(t, outcomes, [
    { state: 'rejected', problem: { code: 'SCHEMA_VIOLATED', violations: [{ pointer: '/port', value: '25O' }] } },
    { state: 'rejected', problem: { code: 'TENANT_NOT_FOUND' } },
    { state: 'committed' },
  ])
})

test('checks tenants and collections that the same write creates or renames', async (t) => {
  const create = (tenant: string): object[] => [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection: 'config' }]
  const changes = [...create('acme/new'), ...create('acme/new/deep')]
  t.strictSame(violationsOf(await node.post('/imports', { changes: [...changes, { ...bad, tenant: 'acme/new/deep' }] })), ['acme/new/deep k/port type'])
  const nextId = String(await node.revision() + 1)
  t.equal((await node.post('/imports', { changes: [...changes, { ...bad, tenant: nextId }] })).body.code, 'TENANT_NOT_FOUND')
  const then: Operation[] = [{ type: 'tenant-rename', tenant: 'acme', name: 'renamed' }, { ...bad, type: 'put', tenant: 'renamed/dev', data: Buffer.from('1') }]
  await t.rejects(node.app.raft.propose({ kind: 'write', compare: [], then }), /SCHEMA_VIOLATED/)
  t.equal((await node.post('/imports', { changes: [...changes, { ...good, tenant: 'acme/new/deep' }] })).status, 200)
})

test('returns the first outcome to a retry, and reverts past a newer schema', async (t) => {
  await addTenants(node, ['past'])
  const put = (): Promise<ApiResponse> => node.put(`${configOf('past')}/keys/k`, { data: 'text' }, { 'idempotency-key': 'once' })
  const { revision } = (await put()).body
  await node.put(`${configOf('past')}/keys/k`, { data: 1 })
  await setSchema(node, 'past', 'k', integer)
  t.equal((await put()).body.revision, revision)
  t.equal((await node.get(`${configOf('past')}/keys/k`)).body.data, 1)
  t.equal((await node.post('/tenants/past/revert', { revision, dryRun: true })).status, 200)
  t.equal((await node.post('/tenants/past/revert', { revision })).status, 200)
  t.equal((await node.get(`${configOf('past')}/keys/k`)).body.data, 'text')
  t.equal((await node.put(`${configOf('past')}/keys/k`, { data: 'text' })).status, 422, 'the schema stays')
})

test('refuses the puts under a stored schema that has no exact check, until it is replaced', async (t) => {
  await addTenants(node, ['old'])
  const put = (key: string): Promise<ApiResponse> => node.put(`${configOf('old')}/keys/${key}`, { data: [] })
  await put('k')
  const schema = '{"items":{"$dynamicRef":"#typo"}}'
  const update: Operation = { type: 'collection-update', tenant: 'old', collection: 'config', data: encodeCollectionUpdate({ pattern: 'k', schema }) }
  await node.app.raft.propose({ kind: 'write', compare: [], then: [update], skipsSchemas: true })
  matches(t, (await put('k')).body, {
    status: 422, code: 'INVALID_SCHEMA', detail: /"#typo" points to no part.* stored schema "k" of collection "config" of tenant "old"/,
  })
  t.equal((await put('other')).status, 201)
  t.strictSame((await node.get(`${configOf('old')}/schemas`)).body.schemas[0].schema, JSON.parse(schema))
  await setSchema(node, 'old', 'k', { items: integer })
  t.equal((await put('k')).status, 200)
})

test('calls no hook for an invalid value', async (t) => {
  const hook = await startHook(t)
  await node.put('/cluster/settings', { webhooks: [{ name: 'check', url: hook.url }] })
  t.equal((await node.post('/changes', bad)).status, 422)
  t.equal((await node.post('/imports', { changes: [bad], dryRun: true })).status, 422)
  t.equal(hook.calls.length, 0)
  await node.post('/changes', good)
  t.equal(hook.calls.length, 1)
})
