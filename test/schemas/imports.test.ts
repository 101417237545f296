import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { startNode, type ApiResponse } from '../support/node.ts'
import { pass, startHook } from '../webhooks/hook.ts'
import { addTenants, configOf, integer, startSchemaNode, violationsOf } from './support.ts'

const collection = 'config'
const put = (tenant: string, key: string, data: unknown): object => ({ tenant, collection, key, data })
const remove = (tenant: string, key: string): object => ({ type: 'delete', tenant, collection, key })
const update = (tenant: string, fields: object): object => ({ type: 'collection-update', tenant, collection, ...fields })
const bind = (tenant: string, schema: unknown): object => update(tenant, { pattern: '*', schema })
const create = (tenant: string): object[] => [{ type: 'tenant-create', tenant }, { type: 'collection-create', tenant, collection }]
const drop = (tenant: string): object[] => [{ type: 'collection-delete', tenant, collection }, { type: 'tenant-delete', tenant }]

test('an import with sharing, schemas and deletions', async (t) => {
  const node = await startSchemaNode(t)
  const send = (changes: object[], dryRun = false): Promise<ApiResponse> => node.post('/imports', { changes, dryRun })

  t.test('lists the violations of new and existing values, as the schemas are afterwards', async (t) => {
    await addTenants(node, ['a', 'a/old'])
    await send(['stays', 'fixed', 'deleted'].map((key) => put('a/old', key, 'text')))
    const changes = [
      put('a/old', 'fixed', 1), remove('a/old', 'deleted'), ...create('a/new'), put('a/new', 'k', 'text'), put('a/new', 'l', 9),
      bind('a', integer), bind('a/new', { maximum: 5 }),
    ]
    const { revision } = node.app.database
    for (const dryRun of [true, false]) {
      t.strictSame(violationsOf(await send(changes, dryRun)), ['a/new k type', 'a/new l maximum', 'a/old stays type'])
      t.strictSame(violationsOf(await send([put('a/old', 'fixed', 1), bind('a', integer)], dryRun)), ['a/old deleted type', 'a/old stays type'])
    }
    t.equal(node.app.database.revision, revision)
    t.equal((await send([bind('a', integer), ...['stays', 'fixed', 'deleted'].map((key) => put('a/old', key, 1))])).status, 200)
    t.equal((await send([put('a/old', 'stays', 'text'), bind('a', null)])).status, 200)
  })

  t.test('ifSchemas protects the schemas of another client, and lets a retry pass', async (t) => {
    await addTenants(node, ['guarded'])
    const post = (change: object, headers = {}): Promise<ApiResponse> => node.post('/imports', { changes: [change] }, headers)
    const first = { ...bind('guarded', integer), ifSchemas: {} }
    const { body } = await post(first, { 'idempotency-key': 'first' })
    matches(t, await post(first, { 'idempotency-key': 'first' }), { status: 200, body })
    for (const change of [first, { ...first, ifSchemas: { '*': 'true' } }, { ...drop('guarded')[0], ifSchemas: {} }]) {
      matches(t, await post(change), { status: 412, body: { code: 'PLAN_OUTDATED' } })
    }
    t.equal((await post({ ...bind('guarded', null), ifSchemas: { '*': JSON.stringify(integer) } })).status, 200)
  })

  t.test('keeps the text of a schema', async (t) => {
    await addTenants(node, ['b'])
    const schema = '{"maximum":9007199254740993,"minimum":1.0}'
    const payload = `{"changes":[{"type":"collection-update","tenant":"b","collection":"config","pattern":"*","schema":${schema}}]}`
    await node.app.inject({ method: 'POST', url: '/imports', headers: { 'content-type': 'application/json' }, payload })
    t.ok((await node.get(`${configOf('b')}/schemas`)).text.includes(schema))
  })

  t.test('deletes only empty places, and one undo restores them', async (t) => {
    await send([...create('c'), ...create('c/d'), put('c/d', 'k', 1), bind('c', integer), update('c', { shared: true })])
    matches(t, (await send([...drop('c/d'), ...drop('c')])).body, { code: 'COLLECTION_NOT_EMPTY', pointer: '/changes/0' })
    matches(t, (await send(drop('c'))).body, { code: 'TENANT_NOT_EMPTY', pointer: '/changes/1' })
    const { previous, revision } = (await send([remove('c/d', 'k'), ...drop('c/d'), ...drop('c')])).body
    await addTenants(node, ['later'])
    matches(t, (await node.post(`/changes/${previous + 1}/undo`, {})).body, { undone: { previous, revision } })
    t.equal((await node.get(`${configOf('c/d')}/keys/k`)).body.data, 1)
    t.equal((await node.get(configOf('c'))).body.shared, true)
    t.equal((await send([put('c/d', 'k', 'text')])).status, 422)
  })

  t.test('names the change that is invalid', async (t) => {
    await addTenants(node, ['e'])
    for (const [changes, expected] of [
      [[update('e', {})], { field: '/changes/0/pattern' }],
      [[update('e', { shared: true, pattern: '*' })], { field: '/changes/0/pattern' }],
      [[bind('e', 3)], { field: '/changes/0/schema' }],
      [[put('e', 'k', 1), bind('e', { typ: 'integer' })], { code: 'INVALID_SCHEMA', pointer: '/changes/1' }],
      [[bind('e', null)], { code: 'SCHEMA_NOT_FOUND', pointer: '/changes/0' }],
      [[...drop('e'), ...create('e')], { field: '/changes/2' }],
      [[...create('f'), bind(String(node.app.database.revision + 1), integer), put('f', 'k', 'text')], { code: 'TENANT_NOT_FOUND' }],
    ] as Array<[object[], object]>) matches(t, (await send(changes)).body, expected)
  })

  t.test('stores no violation while imports race with each other', async (t) => {
    for (let round = 0; round < 10; round++) {
      const [top, child] = [`race${round}`, `race${round}/child`]
      await addTenants(node, [top, child])
      const writes = [[bind(top, integer), put(top, 'k', 1)], [bind(child, true), put(child, 'k', 'text')]]
      const responses = await Promise.all((round % 2 === 0 ? writes : writes.reverse()).map((changes) => send(changes)))
      t.strictSame(responses.map(({ status }) => status).sort(), [200, 422])
    }
  })
})

test('a dry run of a reader calls no hook, and reveals no hidden schema or quota', async (t) => {
  const identities = { root: { admin: true, read: ['*'], write: ['*'] }, top: { read: ['acme'] }, child: { read: ['acme/eu'] } }
  const node = await startNode(t, files(t, { tokens: Object.keys(identities), policy: { identities } }).config)
  const send = (caller: string, changes: object[], dryRun = true): Promise<ApiResponse> => node.post('/imports', { changes, dryRun }, bearer(caller))
  await send('root', [...create('acme'), ...create('acme/eu'), put('acme/eu', 'old', 7), bind('acme', integer)], false)
  const hook = await startHook(t, pass)
  await node.put('/cluster/settings', { webhooks: [{ name: 'all', url: hook.url }], tenants: [{ tenant: 'acme', keysMax: 1 }] }, bearer('root'))
  const changes = [put('acme/eu', 'new', 'text')]
  t.strictSame(violationsOf(await send('top', changes)), ['acme/eu new type'])
  t.strictSame((await send('child', changes)).body.skippedChecks, ['validation hooks', 'quotas', 'schemas of ancestors that the caller cannot read'])
  t.strictSame(violationsOf(await send('child', [bind('acme/eu', { maximum: 5 })])), ['acme/eu old maximum'])
  t.strictSame((await send('top', [put('acme/eu', 'new', 1)])).body.skippedChecks, ['validation hooks', 'quotas'])
  t.equal(hook.calls.length, 0)
  t.equal((await send('root', [put('acme/eu', 'new', 1)])).body.code, 'QUOTA_EXCEEDED')
  t.equal((await send('child', [put('acme', 'k', 1)])).status, 403)
  t.strictSame(Object.keys((await send('root', [put('acme/eu', 'old', 1)])).body), ['previous', 'revision'])
  t.equal(hook.calls.length, 2)
})

test('refuses sharing, schemas and deletions in an import before cluster version 3', async (t) => {
  const node = await startSchemaNode(t, { clusterVersionMax: 2 })
  await addTenants(node, ['acme'])
  for (const changes of [[bind('acme', integer)], [update('acme', { shared: true })], drop('acme')]) {
    matches(t, (await node.post('/imports', { changes })).body, { code: 'CLUSTER_VERSION_TOO_LOW', required: 3 })
  }
})

test('writes a share that follows an unshare on the same connection', async (t) => {
  const node = await startSchemaNode(t)
  await addTenants(node, ['acme'])
  await node.request('PUT', `${configOf('acme')}/sharing`)
  const { hostname, port, host } = new URL(node.url)
  const socket = connect(Number(port), hostname)
  const head = (method: string): string => `${method} ${configOf('acme')}/sharing HTTP/1.1\r\nHost: ${host}\r\nContent-Length: 0\r\n`
  socket.write(`${head('DELETE')}\r\n${head('PUT')}Connection: close\r\n\r\n`)
  t.strictSame((await text(socket)).match(/"revision":\d+/g), ['"revision":4', '"revision":5'])
  t.equal((await node.get(configOf('acme'))).body.shared, true)
})
