import { test } from 'tap'
import { tokensMax, type TokenRecord } from '../../model/access.ts'
import { leasedKeysMax, leasesMax } from '../../model/expiry.ts'
import { fillLeases } from '../support/fill-leases.ts'
import { matches } from '../support/matches.ts'
import type { TestNode } from '../support/node.ts'
import { pretendHeap } from '../support/pretend-heap.ts'
import { waitFor } from '../support/wait-for.ts'
import { secure } from './secured.ts'

test('gives one caller all leases and their keys, and others a reserve', async (t) => {
  const { node, admin, create } = await secure(t)
  await node.post('/tenants', { name: 'a' }, admin)
  await node.post('/tenants/a/collections', { name: 'c' }, admin)
  const greedy = await create('greedy', { write: ['a'] })
  const child = await create('child', { write: ['a'] }, greedy)
  const modest = await create('modest', { write: ['a'] })
  const grant = (caller: typeof admin) => node.post('/leases', { ttlSeconds: 600 }, caller)
  fillLeases(node, leasesMax - 1, 'token:greedy')
  const last = await grant(child)
  t.equal(last.status, 201)
  for (const caller of [greedy, child]) {
    matches(t, (await grant(caller)).body, { code: 'LEASE_LIMIT_REACHED', kind: 'leases' }, 'a token counts for its root')
  }
  fillLeases(node, 12_499, 'token:modest')
  const reserved = await grant(modest)
  t.equal(reserved.status, 201)
  t.equal((await grant(modest)).body.code, 'LEASE_LIMIT_REACHED', 'half of the reserve stays free')

  const put = (key: string, lease: string, caller: typeof admin) => (
    node.put(`/tenants/a/collections/c/keys/${key}`, { data: 1, lease }, caller))
  const { keyCountByOwner } = node.app.database.leases
  keyCountByOwner.add('token:greedy', leasedKeysMax - 1)
  t.equal((await put('first', last.body.id, child)).status, 201)
  matches(t, (await put('second', last.body.id, child)).body, { code: 'LEASE_LIMIT_REACHED', kind: 'keys in all leases' })
  t.equal((await put('first', last.body.id, child)).status, 200, 'a key can keep its place')
  t.equal((await put('third', reserved.body.id, modest)).status, 201)
  await node.delete(`/leases/${last.body.id}`, child)
  t.strictSame(keyCountByOwner.useOf('token:greedy'), { total: leasedKeysMax, held: leasedKeysMax - 1 })
})

/** Adds a token to the memory of a node. */
function addToken ({ app }: TestNode, name: string, fields: Partial<TokenRecord>): void {
  const rights = { read: ['a'], write: [], admin: false, metrics: false }
  const token = { name, rights, hash: name, expiresAt: null, creator: 'token:greedy', createdAt: 0, ...fields }
  app.database.access.put({ token })
}

test('shares the table of tokens, and deletes the ended tokens of a full one', async (t) => {
  const { node, admin, create } = await secure(t)
  const { access } = node.app.database
  const greedy = await create('greedy', { write: ['a'] })
  const child = await create('child', { write: ['a'] }, greedy)
  const modest = await create('modest', { write: ['b'] })
  const post = (name: string, write: string[], caller: typeof admin) => node.post('/tokens', { name, write }, caller)
  await post('wide', Array.from({ length: 100 }, (_, at) => `a/team${at}`), child)
  t.equal(access.places.useOf('token:greedy').held, 3, 'a token with long lists counts several times')
  access.places.add('token:greedy', tokensMax - access.places.total - 1)
  t.equal((await post('last', ['a'], child)).status, 201)
  for (const caller of [greedy, child]) t.equal((await post('more', ['a'], caller)).body.code, 'ACCESS_LIMIT_REACHED')
  t.equal((await post('reserved', ['b'], modest)).status, 201)
  t.equal((await node.post('/tokens/last/rotate', {}, child)).status, 200)

  addToken(node, 'expired', { expiresAt: Date.now() - 60_000 })
  addToken(node, 'of-expired', { parent: 'expired' })
  addToken(node, 'of-lost', { parent: 'lost' })
  addToken(node, 'of-issuer', { sponsor: { source: 'issuer', name: 'deleted', subjects: [] } })
  addToken(node, 'valid', { expiresAt: Date.now() + 3_600_000 })
  await waitFor(() => !access.tokens.has('expired'), 'the deletion')
  t.strictSame(access.tokenNames, ['admin', 'child', 'greedy', 'last', 'modest', 'reserved', 'valid', 'wide'])
  matches(t, (await node.get('/audit?limit=1', admin)).body.records, [
    { identity: null, action: 'token-expire', details: { deleted: ['expired', 'of-expired', 'of-issuer', 'of-lost'] } },
  ])
  await node.delete('/tokens/wide', child)
  await node.delete('/tokens/valid', admin)
  t.equal((await post('more', ['a'], greedy)).status, 201, 'a revocation frees places')
})

test('limits tenants, collections and schemas to a third of the heap, with a reserve for small branches', async (t) => {
  pretendHeap(t, 300_000)
  const { node, admin, create } = await secure(t)
  for (const name of ['acme', 'acme/greedy', 'acme/modest']) await node.post('/tenants', { name }, admin)
  const greedy = await create('greedy', { read: ['acme/greedy'], write: ['acme/greedy'] })
  const modest = await create('modest', { read: ['acme/modest'], write: ['acme/modest'] })
  const collections = (tenant: string): string => `/tenants/${encodeURIComponent(tenant)}/collections`
  await node.post(collections('acme/greedy'), { name: 'c' }, greedy)
  const flood = Array.from({ length: 150 }, (_, at) => node.post('/tenants', { name: `acme/greedy/t${at}` }, greedy))
  const codes = (await Promise.all(flood)).map(({ body, status }) => body.code ?? status)
  t.strictSame(new Set(codes), new Set([201, 'SHARE_EXCEEDED']))
  t.ok(node.app.database.catalog.size.tenantCount <= 99, 'concurrent writes count too')
  for (let at = 0; (await node.post(collections('acme/greedy'), { name: `c${at}` }, greedy)).status === 201;) at++
  const schema = { schema: { description: 'x'.repeat(600) } }
  t.equal((await node.put(`${collections('acme/greedy')}/c/schemas/k`, schema, greedy)).body.code, 'SHARE_EXCEEDED')
  const narrow = await create('narrow', { write: ['acme/greedy/t0'] }, greedy)
  t.equal((await node.post('/tenants', { name: 'acme/greedy/t0/x' }, narrow)).body.code, 'SHARE_EXCEEDED')
  const override = { tenant: 'acme/greedy/t9', collection: 'c', key: 'k' }
  await node.put(`${collections('acme/greedy')}/c/sharing`, undefined, greedy)
  const retrying = { ...greedy, 'idempotency-key': 'override' }
  const { receipt } = (await node.post('/changes?ack=queue', override, retrying)).body
  t.equal((await node.put(`${collections('acme/greedy')}/c/keys/k`, { data: 1 }, greedy)).status, 201)

  t.equal((await node.post('/tenants', { name: 'acme/modest/t' }, modest)).status, 201)
  t.equal((await node.post(collections('acme/modest'), { name: 'c' }, modest)).status, 201)
  t.equal((await node.put(`${collections('acme/modest')}/c/schemas/k`, schema, modest)).status, 200)
  const outcome = async () => (await node.get(`/receipts/${receipt}`, greedy)).body
  await waitFor(async () => (await outcome()).state !== 'pending', 'the outcome of the queued write')
  t.equal((await outcome()).problem.code, 'SHARE_EXCEEDED', 'a refused write does not block the queue')
  for (let at = 0; at < 5; at++) await node.delete(`/tenants/acme%2Fgreedy%2Ft${at}`, greedy)
  t.equal((await node.post('/tenants', { name: 'acme/greedy/again' }, greedy)).status, 201, 'a deletion frees room')
  const { revision } = (await node.post('/changes', override, retrying)).body
  t.equal(revision, node.app.database.revision, 'the idempotency key has not stored the refusal')
  matches(t, await outcome(), { state: 'committed', revision })
})
