import type { ServerResponse } from 'node:http'
import t, { test, type Test } from 'tap'
import { leasedKeysMax } from '../../model/expiry.ts'
import { requestOf } from '../../storage/engine/row-cache.ts'
import { matches } from '../support/matches.ts'
import { keysPath } from '../support/node.ts'
import { assertProblem } from '../support/responses.ts'
import { waitFor } from '../support/wait-for.ts'
import { UploadClient } from '../uploads/upload-client.ts'
import { startHook } from '../webhooks/hook.ts'
import { bearer, files } from './files.ts'
import { secure, withSecret, type Credentials } from './secured.ts'

const policy = { identities: { root: { read: ['*'], write: ['*'], admin: true, metrics: true } } }
const { node, admin, create } = await secure(t, files(t, { tokens: ['root', 'ann'], policy }).config, { caller: bearer('root') })
const rights = { read: ['acme'], write: ['acme'] }
await node.post('/tenants', { name: 'acme' }, admin)
await node.post('/tenants/acme/collections', { name: 'settings' }, admin)

/** The hook holds back each write with the tag `held`. */
const held: ServerResponse[] = []
const hook = await startHook(t, (response) => { held.push(response) })
await node.put('/cluster/settings', { webhooks: [{ name: 'gate', url: hook.url, tag: 'held', timeoutMs: 20_000 }] }, admin)

async function grantWithKey (caller: Credentials, keyOf: (lease: string) => string): Promise<string> {
  const { id } = (await node.post('/leases', { ttlSeconds: 600 }, caller)).body
  const { status, text } = await node.put(`${keysPath}/${keyOf(id)}`, { data: 1, lease: id }, caller)
  if (status !== 201) throw new Error(text)
  return id
}

async function statusOf (path: string): Promise<number> {
  return (await node.get(path, admin)).status
}

function blockingQuery (headers: Credentials): Promise<Response> {
  return fetch(`${node.url}/v1/kv/settings/other?index=${node.app.database.revision}&wait=10m`, { headers })
}

async function finalOutcome (receipt: string): Promise<any> {
  const read = async () => (await node.get(`/receipts/${receipt}`, admin)).body
  await waitFor(async () => (await read()).state !== 'pending', 'the outcome')
  return await read()
}

const endings = {
  revoked: { end: (name: string) => node.delete(`/tokens/${name}`, admin), code: 'UNAUTHENTICATED' },
  expired: {
    end: (name: string, own: Credentials) => node.post(`/tokens/${name}/rotate`, { expiresSeconds: 1 }, own),
    code: 'CREDENTIAL_EXPIRED',
  },
  orphaned: { end: () => node.delete('/rules/user:ann', admin), code: 'FORBIDDEN' },
}

for (const [name, { end, code }] of Object.entries(endings)) {
  test(`ends the leases, queued writes, uploads and waits of a token that is ${name}`, async (t) => {
    await node.put('/rules/user:ann', rights, admin)
    const token = await create(name, rights, bearer('ann'))
    const lock = await grantWithKey(token, (id) => `lock%2F${id}`)
    const lease = await grantWithKey(token, () => `${name}-leased`)
    await node.put(`${keysPath}/first?ack=queue`, { data: 1, tags: ['held'] }, admin)
    const { receipt } = (await node.put(`${keysPath}/${name}-queued?ack=queue`, { data: 1 }, token)).body
    const upload = new UploadClient(node.url, token)
    await upload.response
    const query = blockingQuery(token)
    await waitFor(() => node.app.feed.waiters.size === 1 && held.length === 1, 'the query and the hook')

    await end(name, token)
    t.equal(await upload.ended, true)
    t.equal(upload.problem.code, code)
    t.equal((await query).status, code === 'FORBIDDEN' ? 403 : 401)
    await waitFor(async () => await statusOf(`/leases/${lease}`) === 404, 'the end of the lease')
    t.equal(await statusOf(`${keysPath}/${name}-leased`), 404)
    t.equal(await statusOf(`/leases/${lock}`), name === 'revoked' ? 404 : 200, 'only a revocation takes a lock away')
    held.pop()!.end()
    matches(t, await finalOutcome(receipt), { state: 'rejected', problem: { code } })
    t.equal(await statusOf(`${keysPath}/${name}-queued`), 404)
  })
}

test('ends a blocking query of Consul when its token expires and nothing else happens', async (t) => {
  const token = await create('waiting', { ...rights, expiresSeconds: 2 })
  const { status } = await blockingQuery(token)
  t.equal(status, 401)
})

test('rejects a write that waits for a hook while its token is replaced by a namesake', async (t) => {
  const write = node.put(`${keysPath}/late`, { data: 1, tags: ['held'] }, await create('slow', rights))
  await waitFor(() => held.length === 1, 'the hook')
  await node.delete('/tokens/slow', admin)
  await create('slow', rights)
  held.pop()!.end()
  assertProblem(t, await write, 401, 'UNAUTHENTICATED')
  t.equal(await statusOf(`${keysPath}/late`), 404)
})

test('keeps leases, idempotency keys and reports in a rotation, but not for a namesake', async (t) => {
  const put = (caller: Credentials) => node.put(`${keysPath}/once`, { data: 1 }, { ...caller, 'idempotency-key': 'k' })
  const report = (caller: Credentials, fields = {}) => (
    node.post('/tenants/acme/consumers', { name: 'web', revision: 1, ...fields }, caller))
  const consumers = async () => (await node.get('/tenants/acme/consumers', admin)).body.consumers
  const first = await create('deploy', rights)
  const lease = await grantWithKey(first, () => 'address')
  const { revision } = (await put(first)).body
  await report(first)

  const rotated = withSecret((await node.post('/tokens/deploy/rotate', { overlapSeconds: 0 }, admin)).body.secret)
  t.equal((await put(rotated)).body.revision, revision)
  t.equal((await node.post(`/leases/${lease}/renew`, undefined, rotated)).status, 200)
  await report(rotated)
  t.equal((await consumers()).length, 1)

  await node.delete('/tokens/deploy', admin)
  const namesake = await create('deploy', rights)
  t.strictSame((await node.get('/leases', namesake)).body.leases, [])
  assertProblem(t, await node.post(`/leases/${lease}/renew`, undefined, namesake), 404, 'LEASE_NOT_FOUND')
  assertProblem(t, await node.put(`${keysPath}/b`, { data: 1, lease }, namesake), 404, 'LEASE_NOT_FOUND')
  t.ok((await put(namesake)).body.revision > revision)
  await report(namesake, { stopped: true })
  matches(t, await consumers(), [{ identity: 'token:deploy', revoked: true }])
})

test('keeps the leases and idempotency keys of a token without an id from its namesake', async (t) => {
  const { database, raft } = node.app
  const old = await create('old', rights)
  const { id, ...token } = database.access.tokens.get('old')!
  await raft.propose({ kind: 'access', epoch: database.access.epoch, change: { action: 'token-rotate', token } })
  // Like the lease of an earlier release, this one names only its holder.
  const lease = { id: '00000000000000aa', ttlSeconds: 600, holder: 'token:old' }
  await raft.propose({ kind: 'lease-grant', lease })
  const renew = (caller: Credentials) => node.post(`/leases/${lease.id}/renew`, undefined, caller)
  t.equal((await renew(old)).status, 200)
  await node.put(`${keysPath}/old`, { data: 1 }, { ...old, 'idempotency-key': 'k' })
  t.ok(await database.cache.load(requestOf('k token:old')), 'the key has the same name as in earlier releases')
  await node.delete('/tokens/old', admin)
  assertProblem(t, await renew(await create('old', rights)), 404, 'LEASE_NOT_FOUND')
})

const obstacles = {
  QUOTA_EXCEEDED: {
    add: () => node.put('/cluster/settings', { tenants: [{ tenant: 'acme', keysMax: 1 }] }, admin),
    remove: () => node.put('/cluster/settings', { tenants: [] }, admin),
  },
  LEASE_LIMIT_REACHED: {
    add: () => node.app.database.leases.keyCountByOwner.add('others', 2 * leasedKeysMax),
    remove: () => node.app.database.leases.keyCountByOwner.add('others', -2 * leasedKeysMax),
  },
  CREDENTIAL_EXPIRED: {
    async add (name: string) {
      await node.post(`/tokens/${name}/rotate`, { expiresSeconds: 1 }, admin)
      await waitFor(() => Date.now() > node.app.database.access.tokens.get(name)!.expiresAt!, 'the expiry')
    },
    remove: (name: string) => node.post(`/tokens/${name}/rotate`, { expiresSeconds: 600 }, admin),
  },
}

for (const [code, { add, remove }] of Object.entries(obstacles)) {
  test(`applies a retry after ${code}, and reports this for the receipt of the first attempt`, async (t) => {
    let token = await create(code, rights)
    const lease = await grantWithKey(token, () => `${code}-leased`)
    const body = { data: 1, tags: ['held'], ...code === 'LEASE_LIMIT_REACHED' && { lease } }
    async function put (meanwhile?: () => unknown): Promise<string> {
      const response = node.put(`${keysPath}/${code}?ack=leader`, body, { ...token, 'idempotency-key': 'retried' })
      await waitFor(() => held.length === 1, 'the hook')
      await meanwhile?.()
      held.shift()!.end()
      return (await response).body.receipt
    }
    const first = await put(() => add(code))
    matches(t, await finalOutcome(first), { state: 'rejected', problem: { code } })
    const removed = await remove(code)
    if (code === 'CREDENTIAL_EXPIRED') token = withSecret(removed!.body.secret)
    const applied = await finalOutcome(await put())
    t.equal(applied.state, 'committed')
    matches(t, await finalOutcome(first), { state: 'committed', revision: applied.revision })
  })
}

for (const [name, { end }] of Object.entries(endings)) {
  test(`reports an applied write as committed if its token is ${name} while a retry is queued`, async (t) => {
    await node.put('/rules/user:ann', rights, admin)
    const token = await create(`retry-${name}`, rights, bearer('ann'))
    const put = (ack: string) => node.put(`${keysPath}/retry-${name}?ack=${ack}`, { data: 1 }, { ...token, 'idempotency-key': 'once' })
    const { revision } = (await put('commit')).body
    await node.put(`${keysPath}/first?ack=queue`, { data: 1, tags: ['held'] }, admin)
    await waitFor(() => held.length === 1, 'the hook')
    const { receipt } = (await put('queue')).body
    await end(`retry-${name}`, token)
    await waitFor(async () => (await node.get(keysPath, token)).status !== 200, 'the end of the token')
    held.shift()!.end()
    matches(t, await finalOutcome(receipt), { state: 'committed', revision })
  })
}

/** Runs `interfere` between the checks and the proposal of each change of access by the administrator. */
function beforeEachChange (t: Test, interfere: () => Promise<unknown>): void {
  const { raft } = node.app
  const propose = raft.propose.bind(raft)
  raft.propose = async (proposal) => {
    if (proposal.kind === 'access' && proposal.author === 'token:admin') await interfere()
    return await propose(proposal)
  }
  t.teardown(() => { raft.propose = propose })
}

test('changes tokens and rules while another token keeps rotating itself', async (t) => {
  let greedy = await create('greedy', rights)
  beforeEachChange(t, async () => {
    greedy = withSecret((await node.post('/tokens/greedy/rotate', {}, greedy)).body.secret)
  })
  await create('modest', rights)
  t.equal((await node.post('/tokens/modest/rotate', {}, admin)).status, 200)
  t.equal((await node.delete('/tokens/modest', admin)).status, 200)
  t.equal((await node.put('/rules/user:bob', rights, admin)).status, 200)
  t.equal((await node.delete('/rules/user:bob', admin)).status, 204)
  t.equal((await node.delete('/tokens/greedy', admin)).status, 200, 'also the revocation of this token')
  t.equal((await node.get(keysPath, greedy)).status, 401)
})
