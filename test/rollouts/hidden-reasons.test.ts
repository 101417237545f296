import assert from 'node:assert/strict'
import { gunzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { abortWrite } from '../../plugins/features/delivery/proposals/step-writes.ts'
import type { Credentials } from '../auth/secured.ts'
import { put, startTeam } from '../proposals/team.ts'
import { containing, matches } from '../support/matches.ts'
import { refuse, startHook } from '../webhooks/hook.ts'
import { pathOf } from './service.ts'

// Only this version stores the reason of an abort in its changes.
const { node, admin, create, write, until } = await startTeam(t, { clusterVersionMax: 3 })
const readsAll = await create('reads-all', { read: ['*'] })
const general = /^the next write did not pass a check/

async function report (ring: string, fields = {}): Promise<void> {
  const body = { name: 'web', inherit: true, intervalSeconds: 3600, revision: await node.revision(), ...fields }
  assert.equal((await node.post(`${pathOf(ring)}/consumers`, body, admin)).status, 200)
}

async function createTenant (tenant: string): Promise<void> {
  const ring = `${tenant}/canary`
  await write({ type: 'tenant-create', tenant }, { type: 'tenant-create', tenant: ring, ring: true },
    { type: 'collection-create', tenant, collection: 'env' }, put('K', 1, tenant))
  await report(ring)
}

/** Returns the id of a rollout that waits for its consumers. */
async function start (...changes: object[]): Promise<number> {
  const { id } = (await node.post('/imports', { changes, stages: [{ ring: 'canary', seconds: 0 }] }, admin)).body
  await until(id, ({ stages }) => stages[0].state === 'confirming')
  return id
}

async function read (path: string, headers: Record<string, string>): Promise<string> {
  const response = await fetch(node.url + path, { headers })
  const body = Buffer.from(await response.arrayBuffer())
  assert.equal(response.status, 200, `${path}: ${body}`)
  return String(path.startsWith('/backup') ? gunzipSync(body) : body)
}

async function reasonFor (caller: Credentials, id: number): Promise<string> {
  return (await node.get(`/proposals/${id}`, caller)).body.reason
}

async function assertHidden (t: Test, reader: Credentials, id: number, secret: RegExp): Promise<void> {
  for (const path of [`/rollouts/${id}`, `/proposals/${id}`, '/rollouts?all=true', '/proposals/events?since=0', '/changes']) {
    t.equal(secret.exec(await read(path, reader)), null, path)
  }
  matches(t, await reasonFor(reader, id), general)
  matches(t, await reasonFor(readsAll, id), secret)
}

t.test('omits the reason of an abort from the changes of another tenant', async (t) => {
  for (const tenant of ['a', 'b']) await createTenant(tenant)
  const reader = await create('reads-a', { read: ['a'], admin: true })
  const added = { tenant: 'a', collection: 'added' }
  const id = await start(put('K', 2, 'a'), put('K', 2, 'b'), { type: 'collection-create', ...added }, { ...added, key: 'K', data: 2 })
  const staged = await node.revision()
  const poll = read(`/changes?since=${staged}`, { ...reader, prefer: 'wait=30' })
  await report('b/canary', { instance: 'secret-host', failed: true, rejected: { revision: staged, reason: 'ü "secret" \\' } })
  const { reason } = await until(id, 'aborted')
  t.match(reason, 'secret-host')
  const { changes } = JSON.parse(await poll)
  const message = `Abort rollout ${id}`
  matches(t, changes, ['delete', 'delete', 'collection-delete'].map((type) => ({ type, message })))
  const [ring, single] = [pathOf('a/canary'), `/changes/${changes[0].revision}`]
  const feeds = ['/changes', '/changes?tenant=a%2Fcanary', `${ring}/changes?since=${staged}`]
  const texts = await Promise.all([
    ...[...feeds, single, '/tenants/a/history', `${ring}/history?inherit=true`, `${ring}/collections/env/keys/K/history`, '/backup?tenant=a']
      .map((path) => read(path, reader)),
    ...['text/event-stream', 'application/x-ndjson']
      .flatMap((accept) => feeds.map((path) => read(path, { ...reader, accept, prefer: 'until-end' }))),
  ])
  for (const text of texts) {
    t.match(text, `"message":"${message}"`)
    t.notMatch(text, 'secret')
  }
  for (const path of ['/snapshot', '/rollouts?all=true', '/proposals/events?since=0']) t.notMatch(await read(path, reader), 'secret')
  t.notMatch((await node.post(`${single}/undo`, { dryRun: true }, reader)).text, 'secret')
  t.equal((await node.get(single, readsAll)).body.message, `${message}: ${reason}`)
  t.match(await read('/backup', admin), containing(JSON.stringify(`${message}: ${reason}`)))
})

t.test('omits the reason of an abort from the effective feed of a ring', async (t) => {
  await createTenant('c')
  const reader = await create('reads-ring', { read: ['c/canary'] })
  const id = await start(put('K', 2, 'c'))
  const since = await node.revision()
  await node.post(`/rollouts/${id}/abort`, { reason: 'secret' }, admin)
  const { body } = await node.get(`${pathOf('c/canary')}/changes?inherit=true&since=${since}`, reader)
  matches(t, body.changes, [{ data: 1, message: `Abort rollout ${id}` }])
})

t.test('keeps a message of a person that looks like an abort', async (t) => {
  await createTenant('d')
  const message = 'Abort rollout 1: by hand'
  await node.post('/imports', { changes: [{ type: 'delete', tenant: 'd', collection: 'env', key: 'K' }], message }, admin)
  t.match(await read('/tenants/d/history', admin), containing(message))
})

const refusals: Record<string, (t: Test, tenant: string) => Promise<{ status: number }>> = {
  schema: (_, tenant) => node.put(`/tenants/${tenant}/collections/env/schemas/NEW?force=true`, { schema: { const: 'secret' } }, admin),
  quota: (_, tenant) => node.put('/cluster/settings', { tenants: [{ tenant, keysMax: 1 }] }, admin),
  hook: async (t, tenant) => (
    node.put('/cluster/settings', { webhooks: [{ name: 'secret', tenant, url: (await startHook(t, refuse('no'))).url }] }, admin)),
}

for (const [parent, addRefusal] of Object.entries(refusals)) {
  t.test(`hides the ${parent} of a parent from a reader of the child`, async (t) => {
    const child = `${parent}/child`
    for (const tenant of [parent, child]) await createTenant(tenant)
    const reader = await create(`${parent}-reader`, { read: [child] })
    // The ring does not test this key, so the last write adds more keys than it removes.
    await write({ type: 'tenant-create', tenant: `${child}/plain` }, { type: 'collection-create', tenant: `${child}/plain`, collection: 'env' })
    const id = await start(put('NEW', 2, child), put('OTHER', 2, `${child}/plain`))
    t.ok((await addRefusal(t, parent)).status < 300)
    await report(`${child}/canary`)
    const { reason } = await until(id, 'aborted')
    await assertHidden(t, reader, id, /secret|keysMax|errorCode/)
    for (const role of ['write', 'propose', 'approve']) {
      t.equal(await reasonFor(await create(`${parent}-${role}`, { read: [child], [role]: [child] }), id), reason)
    }
    matches(t, await reasonFor(await create(parent, { read: [parent] }), id), parent === 'schema' ? reason : general)
  })
}

t.test('hides the reasons that release 0.3.0 has stored without a code', async (t) => {
  for (const tenant of ['old', 'old/child']) await createTenant(tenant)
  const reader = await create('reads-old', { read: ['old/child'] })
  const { database, raft } = node.app
  for (const reason of [
    'The write violates a schema: old/child/env K: the value must be "secret" (const), found 2.',
    'The check against the schema "secret" of collection "env" of tenant "old" takes too long.',
    'The schema is invalid: secret.',
    'Validation hook "secret" rejected the write: no.',
    'Validation hook "secret" failed: status 500.',
    'This write would exceed the limit of 1 key for tenant "old" and its child tenants (keysMax).',
    'Tenant "old/child" and its child tenants have 1 key. This write would add 1, but the limit is 1 (keysMax).',
  ]) {
    const id = await start(put('K', 2, 'old/child'))
    await raft.propose(abortWrite(database.proposals.byId.get(id)!, { reason }))
    await assertHidden(t, reader, id, /secret|keysMax/)
  }
})

t.test('hides a tenant on which a proposed undo depends without changing it', async (t) => {
  for (const tenant of ['e', 'secret']) await createTenant(tenant)
  const reader = await create('approves-e', { read: ['e'], approve: ['e'] })
  const revision = await write(put('K', 2, 'e'), put('K', 1, 'secret'))
  const { id } = (await node.post(`/changes/${revision}/undo`, { propose: true }, admin)).body
  await node.delete('/tenants/secret?recursive=true', admin)
  const approve = async () => (await node.post(`/proposals/${id}/approve`, {}, reader)).body
  const reason = 'another tenant was renamed or deleted'
  t.notMatch(JSON.stringify(await approve()), 'secret')
  matches(t, await until(id, 'outdated'), { tenants: ['e'], reason: 'the tenant secret was deleted' })
  matches(t, await approve(), { code: 'PROPOSAL_OUTDATED', reason })
  matches(t, (await node.get(`/proposals/${id}`, reader)).body, { reason, events: [{ type: 'proposed' }, { reason }] })
})

t.test('does not name a consumer that rejects the values after a rename of its tenant', async (t) => {
  await createTenant('f')
  const reader = await create('reads-f', { read: ['f'] })
  const id = await start(put('K', 2, 'f'))
  const revision = await node.revision()
  const { raft } = node.app
  const { propose } = raft
  t.teardown(() => { raft.propose = propose })
  // The rejection must arrive before the leader aborts the rollout because of the rename.
  raft.propose = async (...write) => {
    if (JSON.stringify(write[0]).includes('the tenant f was renamed')) throw new Error('delayed')
    return await propose.apply(raft, write)
  }
  await node.put('/tenants/f', { name: 'new-name' }, admin)
  await report('new-name/canary', { failed: true, rejected: { revision, reason: 'secret' } })
  await until(id, 'aborted')
  t.equal((await node.get(`/rollouts/${id}`, reader)).status, 404)
  t.equal(await reasonFor(admin, id), 'an instance in a renamed tenant: details are hidden')
})
