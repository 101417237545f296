import { once } from 'node:events'
import { request } from 'node:http'
import { test, type Test } from 'tap'
import { bearer, files } from '../auth/files.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection, type ApiResponse, type TestNode } from '../support/node.ts'
import { assertInvalidField, assertProblem } from '../support/responses.ts'
import { waitFor } from '../support/wait-for.ts'

const settings = '/tenants/acme/collections/settings'
const child = '/tenants/acme%2Feu'
const overrides = `${child}/collections/settings`

const undo = (node: TestNode, revision: number, body = {}): Promise<ApiResponse> => node.post(`/changes/${revision}/undo`, body)
const typesOf = ({ body }: ApiResponse): string[] => body.changes.map(({ type }: { type: string }) => type)

async function put (node: TestNode, path: string, data: unknown, fields = {}): Promise<number> {
  return (await node.put(path, { data, ...fields })).body.revision
}

async function valueOf (node: TestNode, path: string): Promise<unknown> {
  return (await node.get(`${path}?inherit=true`)).body.data
}

/** The tenant `acme/eu` inherits the key `k` with the value 1. The last revision is 5. */
async function startFamily (t: Test, overrides = {}): Promise<TestNode> {
  const node = await startNodeWithCollection(t, overrides)
  await put(node, `${keysPath}/k`, 1)
  await node.put(`${settings}/sharing`, undefined)
  await node.post('/tenants', { name: 'acme/eu' })
  return node
}

/** Runs a step after the next write was planned, and before it is proposed. */
function beforeNextWrite ({ app: { raft } }: TestNode, step: () => Promise<unknown>): void {
  const { propose } = raft
  raft.propose = async (...parameters) => {
    if (parameters[0].kind !== 'write') return await propose.apply(raft, parameters)
    raft.propose = propose
    await step()
    return await raft.propose(...parameters)
  }
}

test('takes back one write across tenants, and leaves later writes alone', async (t) => {
  const node = await startFamily(t)
  const changes = ['acme', 'acme/eu'].map((tenant) => ({ tenant, collection: 'settings', key: 'k', data: 2 }))
  await node.post('/changes', { changes: [...changes, { tenant: 'acme', data: 'deployed' }] })
  await put(node, `${keysPath}/other`, 3)
  const preview = await undo(node, 7, { dryRun: true })
  t.strictSame(preview.body, {
    undone: { previous: 5, revision: 9, events: 1, tenants: ['acme', 'acme/eu'] },
    previous: 10,
    revision: 10,
    plan: preview.body.plan,
    notes: [],
    violations: [],
    changes: [
      { type: 'put', tenant: 'acme', collection: 'settings', key: 'k', before: 2, data: 1 },
      { type: 'delete', tenant: 'acme/eu', collection: 'settings', key: 'k', before: 2, inheritedFrom: 'acme', inherited: 1 },
      { type: 'collection-delete', tenant: 'acme/eu', collection: 'settings' },
    ],
  })
  assertProblem(t, await undo(node, 7, { plan: 'other' }), 412, 'PLAN_OUTDATED')
  const { plan } = preview.body
  t.strictSame((await undo(node, 9, { plan })).body, { ...preview.body, revision: 13 })
  matches(t, (await node.get(`${overrides}/keys?inherit=true`)).body.keys, [{ key: 'k', data: 1 }, { key: 'other', data: 3 }])
  matches(t, await node.newest(1), [{ message: 'Undo revision 9' }])
  matches(t, (await undo(node, 6, { plan })).body, { previous: 13, revision: 13, changes: [] }, 'a retry changes nothing')
  await undo(node, 13)
  t.equal(await valueOf(node, `${overrides}/keys/k`), 2, 'an undo can be undone')
})

test('writes nothing if a later write has changed or repeated a value, until it is taken back', async (t) => {
  const node = await startFamily(t)
  await node.post('/changes', { changes: ['k', 'new'].map((key) => ({ tenant: 'acme', collection: 'settings', key, data: 2 })) })
  for (const data of [2, 3]) {
    const revision = await put(node, `${keysPath}/k`, data)
    const response = await undo(node, 6)
    matches(t, response.body, { code: 'UNDO_CONFLICT', tenant: 'acme', collection: 'settings', key: 'k', revision, undone: 7 })
    t.equal(await node.revision(), revision)
  }
  await undo(node, 9)
  matches(t, (await undo(node, 6)).body.changes, [{ key: 'k', before: 2, data: 1 }, { type: 'delete', key: 'new' }])
})

test('does not call a write undone whose collection was deleted and restored', async (t) => {
  const node = await startFamily(t)
  const written = await put(node, `${overrides}/keys/k`, 2)
  await undo(node, (await undo(node, written)).body.revision)
  assertProblem(t, await undo(node, written), 409, 'UNDO_CONFLICT')
})

test('keeps a new collection that gains something between the plan and the write', async (t) => {
  const node = await startFamily(t)
  const lease = (await node.post('/leases', { ttlSeconds: 600 })).body.id
  const gains = {
    lock: () => put(node, `${overrides}/keys/lock`, 'holder', { lease }),
    schema: () => node.put(`${overrides}/schemas/*`, { schema: true }),
    sharing: () => node.put(`${overrides}/sharing`, undefined),
  }
  for (const [name, gain] of Object.entries(gains)) {
    const revision = await put(node, `${overrides}/keys/k`, 2)
    beforeNextWrite(node, gain)
    const response = await undo(node, revision)
    t.strictSame(typesOf(response), ['delete'], name)
    t.strictSame(response.body.notes, [{ type: 'kept', tenant: 'acme/eu', collection: 'settings' }])
    t.equal((await node.delete(`${overrides}?recursive=true`)).status, 200)
  }
})

test('keeps a new tenant that gains a child, and notices other writes after the plan', async (t) => {
  const node = await startFamily(t)
  beforeNextWrite(node, () => node.post('/tenants', { name: 'acme/eu/canary' }))
  matches(t, (await undo(node, 5)).body, { changes: [], notes: [{ type: 'kept', tenant: 'acme/eu' }] })
  const written = await put(node, `${keysPath}/k`, 2)
  beforeNextWrite(node, () => put(node, `${keysPath}/k`, 3))
  matches(t, (await undo(node, written)).body, { code: 'UNDO_CONFLICT', key: 'k', revision: written + 1 })
  const { revision } = (await node.put(`${settings}/schemas/*`, { schema: true })).body
  beforeNextWrite(node, () => node.put(`${settings}/schemas/*`, { schema: {} }))
  matches(t, (await undo(node, revision)).body, { code: 'UNDO_CONFLICT', collection: 'settings', revision: revision + 1 })
})

test('follows renamed tenants, and takes back a rename', async (t) => {
  const node = await startFamily(t)
  const written = await put(node, `${keysPath}/k`, 2)
  const deleted = (await node.delete(child)).body.revision
  const renamed = (await node.put('/tenants/acme', { name: 'globex' })).body.revision
  const taken = (await node.post('/tenants', { name: 'acme' })).body.revision
  matches(t, (await undo(node, written)).body.changes, [{ tenant: 'globex', data: 1 }])
  matches(t, (await undo(node, deleted)).body.changes, [{ type: 'tenant-create', tenant: 'globex/eu' }])
  matches(t, (await undo(node, renamed)).body, { code: 'UNDO_CONFLICT', tenant: 'acme', revision: taken })
  await undo(node, taken)
  matches(t, (await undo(node, renamed)).body, { undone: { tenants: ['acme'] }, changes: [{ type: 'tenant-rename', tenant: 'globex', name: 'acme' }] })
  t.equal(await valueOf(node, `${overrides}/keys/k`), 1)
  t.strictSame(typesOf(await undo(node, renamed)), [])
})

test('takes back writes with a lease or a time, also after their end', async (t) => {
  const node = await startFamily(t)
  const path = `${keysPath}/k`
  const lease = (await node.post('/leases', { ttlSeconds: 600 })).body.id
  await undo(node, await put(node, path, 2, { lease }))
  matches(t, (await node.get(path)).body, { data: 1, lease: undefined })

  const leased = await put(node, path, 3, { lease })
  await undo(node, await put(node, path, 4))
  matches(t, (await node.get(path)).body, { data: 3, lease })
  const permanent = await put(node, path, 5)
  await node.delete(`/leases/${lease}`)
  matches(t, (await undo(node, permanent)).body, { changes: [{ type: 'delete' }], notes: [{ type: 'leased-key-not-restored', key: 'k' }] })
  assertProblem(t, await undo(node, leased), 409, 'UNDO_CONFLICT')

  await put(node, path, 6)
  const temporary = await put(node, path, 7, { ttlSeconds: 1 })
  await waitFor(async () => (await node.get(path)).status === 404, 'the expiry')
  await undo(node, temporary)
  matches(t, (await node.get(path)).body, { data: 6, ttlSeconds: undefined })

  const { expiresAt } = (await node.put(path, { data: { a: 1 }, ttlSeconds: 600 })).body
  await undo(node, (await node.request('PATCH', path, { a: 2 }, { 'content-type': 'application/merge-patch+json' })).body.revision)
  matches(t, (await node.get(path)).body, { data: { a: 1 }, expiresAt }, 'a deadline that the write has kept stays')
})

test('restores a value that violates a schema, and says so', async (t) => {
  const node = await startFamily(t)
  const written = await put(node, `${keysPath}/k`, 'text')
  await node.put(`${settings}/schemas/k`, { schema: { type: 'string' } })
  matches(t, (await undo(node, written)).body.violations, [{ key: 'k', rule: 'type', value: 1, from: 'acme' }])
  t.equal(await valueOf(node, `${keysPath}/k`), 1)
  const deleted = (await node.delete('/tenants/acme?recursive=true')).body.revision
  matches(t, (await undo(node, deleted)).body.violations, [{ key: 'k' }], 'restored schemas count too')
})

test('refuses events, unknown revisions, and undos beyond a quota', async (t) => {
  const node = await startFamily(t)
  assertInvalidField(t, await undo(node, (await node.post('/changes', { data: 'deployed' })).body.revision), 'revision', /event/)
  assertProblem(t, await undo(node, 99), 404, 'REVISION_NOT_FOUND')
  assertInvalidField(t, await node.post('/changes/3/undo', {}, { 'idempotency-key': 'k' }), 'idempotency-key')
  const deleted = (await node.delete(`${keysPath}/k`)).body.revision
  await put(node, `${keysPath}/other`, 1)
  await node.put('/cluster/settings', { tenants: [{ tenant: 'acme', keysMax: 1 }] })
  for (const dryRun of [true, false]) assertProblem(t, await undo(node, deleted, { dryRun }), 507, 'QUOTA_EXCEEDED')
})

test('refuses a write that the history no longer has completely', async (t) => {
  const node = await startFamily(t)
  await node.post('/imports', { changes: [{ type: 'tenant-create', tenant: 'other' }, { type: 'collection-create', tenant: 'other', collection: 'settings' }] })
  const writeBoth = (key: string): Promise<unknown> => (
    node.post('/changes', { changes: ['other', 'acme'].map((tenant) => ({ tenant, collection: 'settings', key, data: 2 })) }))
  await writeBoth('a')
  await node.app.raft.propose({ kind: 'trim-tenants', revisions: [6, 7, 8] })
  for (const revision of [8, 9]) assertProblem(t, await undo(node, revision), 410, 'REVISION_TRIMMED')
  await node.app.raft.propose({ kind: 'trim', firstRevision: 10 })
  const written = await put(node, `${keysPath}/k`, 2)
  matches(t, (await undo(node, written)).body.changes, [{ before: 2, data: 1 }], 'the oldest write of the history')
})

test('requires rights on all tenants of the write, and names no hidden tenant', async (t) => {
  const identities = { ann: { read: ['*'], write: ['*'] }, bob: { read: ['acme'], write: ['acme'] }, eve: { read: ['acme'], write: ['other'] } }
  const node = await startNode(t, files(t, { tokens: Object.keys(identities), policy: { identities } }).config)
  const post = (identity: string, path: string, body: object): Promise<ApiResponse> => (
    node.post(path, body, bearer(identity)))
  const places = ['acme', 'secret'].map((tenant) => ({ tenant, collection: 'settings' }))
  const changes = places.flatMap((place) => [{ type: 'tenant-create', tenant: place.tenant }, { type: 'collection-create', ...place }])
  await post('ann', '/imports', { changes })
  await post('ann', '/changes', { changes: places.map((place) => ({ ...place, key: 'k', data: 1 })) })
  const hidden = await post('bob', '/changes/5/undo', { dryRun: true })
  assertProblem(t, hidden, 403, 'FORBIDDEN')
  t.notMatch(hidden.text, /secret/)

  const lease = (await post('bob', '/leases', { ttlSeconds: 600 })).body.id
  await post('bob', '/changes', { ...places[0], key: 'k', data: 2, lease })
  await post('ann', '/changes', { ...places[0], key: 'k', data: 3 })
  assertProblem(t, await post('eve', '/changes/8/undo', { dryRun: true }), 403, 'FORBIDDEN')
  matches(t, (await post('bob', '/changes/8/undo', { dryRun: true })).body.changes, [{ data: 2, lease }])
  matches(t, (await post('ann', '/changes/8/undo', { dryRun: true })).body.notes, [{ type: 'leased-key-not-restored' }])
  await node.put('/tenants/acme', { name: 'renamed' }, bearer('ann'))
  const renamed = await post('bob', '/changes/8/undo', { dryRun: true })
  assertProblem(t, renamed, 403, 'FORBIDDEN')
  t.notMatch(renamed.text, /renamed/)
})

test('deletes no collection and changes no schema before cluster version 3', async (t) => {
  const node = await startFamily(t, { clusterVersionMax: 2 })
  const response = await undo(node, await put(node, `${overrides}/keys/k`, 2))
  matches(t, response.body, { changes: [{ type: 'delete' }], notes: [{ type: 'kept' }] })
  assertProblem(t, await undo(node, 4), 409, 'CLUSTER_VERSION_TOO_LOW')
})

test('drops an undo, a revert or a promotion whose client has left', async (t) => {
  const node = await startFamily(t)
  await put(node, `${keysPath}/k`, 2)
  const requests = { '/changes/6/undo': {}, '/tenants/acme/revert': { revision: 5 }, '/promotions': { from: 'acme', to: 'acme/eu' } }
  for (const [path, body] of Object.entries(requests)) {
    const connected = once(node.app.server, 'request')
    const sent = request(node.url + path, { method: 'POST', headers: { 'content-type': 'application/json' }, agent: false })
    let hasLeft = false
    beforeNextWrite(node, async () => {
      const [{ socket }] = await connected
      sent.destroy()
      await once(socket, 'close')
      hasLeft = true
    })
    sent.on('error', () => {}).end(JSON.stringify(body))
    await waitFor(() => hasLeft, 'the end of the connection')
    const revision = await node.revision()
    t.equal(await put(node, `${keysPath}/later`, 1), revision + 1, path)
  }
  t.equal(await node.revision(), 9)
})

test('a revert removes a first override, and keeps the schemas of its collection', async (t) => {
  const node = await startFamily(t)
  for (const key of ['k', 'other']) await put(node, `${overrides}/keys/${key}`, 2)
  await node.put(`${overrides}/schemas/*`, { schema: true })
  const revert = (fields: object): Promise<ApiResponse> => node.post(`${child}/revert`, { revision: 5, collection: 'settings', ...fields })
  matches(t, (await revert({ key: 'k' })).body, { changes: [{ type: 'delete', key: 'k' }], notes: [] })
  t.equal(await valueOf(node, `${overrides}/keys/k`), 1)
  matches(t, (await revert({})).body.changes, [{ type: 'delete', key: 'other' }])
  assertProblem(t, await revert({ collection: 'missing' }), 404, 'COLLECTION_NOT_FOUND')
})

test('a revert names removed schemas, ended locks and skipped leased keys', async (t) => {
  const node = await startFamily(t)
  const lease = (await node.post('/leases', { ttlSeconds: 600 })).body.id
  await put(node, `${overrides}/keys/lock`, 'holder', { lease })
  await node.put(`${overrides}/schemas/*`, { schema: true })
  await put(node, `${keysPath}/k`, 2, { lease })
  const place = { tenant: 'acme/eu', collection: 'settings' }
  // At revision 4, the tenant did not exist either.
  for (const revision of [4, 5]) {
    t.strictSame((await node.post('/tenants/acme/revert', { revision, dryRun: true })).body.notes, [
      { type: 'leased-key-kept', tenant: 'acme', collection: 'settings', key: 'k' },
      { type: 'schema-removed', ...place, pattern: '*' },
      { type: 'leased-key-deleted', ...place, key: 'lock' },
    ])
  }
})

test('a revert names the inherited values that still differ', async (t) => {
  const node = await startFamily(t)
  await put(node, `${keysPath}/same`, 1)
  const revision = await put(node, `${overrides}/keys/hidden`, 1)
  const notes = async (fields = {}): Promise<string[]> => {
    const { body } = await node.post(`${child}/revert`, { revision, dryRun: true, ...fields })
    return body.notes.map(({ type, key }: Record<string, string>) => `${type} ${key}`)
  }
  t.strictSame(await notes(), [])
  for (const [key, data] of Object.entries({ k: 2, hidden: 2, same: 1, new: 2 })) await put(node, `${keysPath}/${key}`, data)
  t.strictSame(await notes(), ['inherited-differs k', 'inherited-differs new'])
  t.strictSame(await notes({ collection: 'settings', key: 'new' }), ['inherited-differs new'])
  await node.delete(`${settings}/sharing`)
  t.strictSame(await notes(), ['inherited-differs k', 'inherited-differs same'])
  await node.app.raft.propose({ kind: 'trim-tenants', revisions: [3, 6, revision + 1] })
  t.strictSame(await notes(), ['inherited-unknown undefined'])
})
