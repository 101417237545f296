import { test, type Test } from 'tap'
import { StreamReader } from '../feeds/stream-reader.ts'
import { matches } from '../support/matches.ts'
import { startNode, type TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { bearer, files } from './files.ts'

const policy = {
  identities: {
    admin: { read: ['*'], write: ['*'] },
    ann: { read: ['a'], write: ['a'] },
    writer: { read: ['a'], write: ['*'] },
  },
}
const [admin, ann, writer] = [bearer('admin'), bearer('ann'), bearer('writer')]

async function start (t: Test): Promise<TestNode> {
  return await startNode(t, files(t, { tokens: Object.keys(policy.identities), policy }).config)
}

/** Creates a tenant with the key `c/k` in three changes. */
async function create (node: TestNode, tenant: string, data: string): Promise<void> {
  await node.post('/tenants', { name: tenant }, admin)
  await node.post(`/tenants/${encodeURIComponent(tenant)}/collections`, { name: 'c' }, admin)
  await node.post('/changes', { tenant, collection: 'c', key: 'k', data }, admin)
}

async function renameAndWrite (node: TestNode, tenant: string, name: string, data: string): Promise<void> {
  await node.put(`/tenants/${tenant}`, { name }, admin)
  await node.post('/changes', { tenant: name, collection: 'c', key: 'k', data }, admin)
}

async function historyOf (node: TestNode, headers: Record<string, string>, tenant = 'a'): Promise<string[]> {
  const { body } = await node.get(`/tenants/${tenant}/collections/c/keys/k/history`, headers)
  return body.changes.map(({ data }: { data: string }) => data)
}

test('omits changes after a rename from the history of a deleted collection', async (t) => {
  const node = await start(t)
  await create(node, 'a', 'own')
  await renameAndWrite(node, 'a', 'vault', 'secret')
  await node.delete('/tenants/vault/collections/c?recursive=true', admin)
  t.strictSame(await historyOf(node, ann), ['own'])
  t.strictSame(await historyOf(node, admin), ['secret', 'own'])
})

test('omits changes after a rename from the history that a revert restores', async (t) => {
  const node = await start(t)
  await create(node, 'a', 'own')
  await renameAndWrite(node, 'a', 'vault', 'secret')
  await node.delete('/tenants/vault?recursive=true', admin)
  await node.post('/tenants', { name: 'a' }, admin)
  t.equal((await node.post('/tenants/a/revert', { revision: 3 }, ann)).status, 200)
  t.strictSame(await historyOf(node, ann), ['own', 'own'])
  t.strictSame(await historyOf(node, admin), ['own', 'secret', 'own'])
})

test('refuses a revert below a renamed parent without revealing the new name', async (t) => {
  const node = await start(t)
  await node.post('/tenants', { name: 'a' }, admin)
  await create(node, 'a/eu', 'own')
  await node.delete('/tenants/a%2Feu?recursive=true', admin)
  await node.put('/tenants/a', { name: 'vault' }, admin)
  await node.post('/tenants', { name: 'vault/eu' }, admin)
  await node.post('/tenants/vault%2Feu/collections', { name: 'secret' }, admin)
  for (const caller of [ann, writer]) {
    for (const body of [{ revision: 2, dryRun: true }, { revision: 4, dryRun: true }, { revision: 2 }, { revision: 4, collection: 'c' }]) {
      const response = await node.post('/tenants/a%2Feu/revert', body, caller)
      matches(t, response, { status: 403, body: { code: 'FORBIDDEN' } })
      t.notMatch(response.text, /vault|secret/)
    }
  }
})

test('returns the whole past of a tenant that was renamed to a readable name', async (t) => {
  const node = await start(t)
  await create(node, 'old', 'first')
  await create(node, 'old/eu', 'child')
  await renameAndWrite(node, 'old', 'a', 'second')
  await node.delete('/tenants/a%2Feu?recursive=true', admin)
  t.strictSame(await historyOf(node, ann), ['second', 'first'])
  t.equal((await node.get('/tenants/a/collections/c/keys/k?revision=6', ann)).body.data, 'first')
  t.match((await node.get('/snapshot?tenant=a&revision=6', ann)).text, /"first".*"child"/s)
  t.equal((await node.post('/tenants/a/revert', { revision: 6 }, ann)).status, 200)
  t.strictSame(await historyOf(node, ann, 'a%2Feu'), ['child', 'child'])
})

test('ends a feed if one batch hides, changes and deletes its tenant', async (t) => {
  const node = await start(t)
  await create(node, 'a', 'own')
  const paths = ['/changes?tenant=1', '/tenants/1/changes']
  // These streams come first, and have the same selections.
  const permitted = await Promise.all(paths.map((path) => (
    StreamReader.open(t, node.url + path, { framing: 'ndjson', since: 3, ...admin }))))
  const readers = await Promise.all(paths.map((path) => (
    StreamReader.open(t, node.url + path, { framing: 'ndjson', since: 3, ...ann }))))
  const poll = node.get('/changes?tenant=1&since=3&block=60', ann)
  await waitFor(() => node.app.feed.waiters.size === 1, 'the long poll')
  // A follower that catches up also applies separate writes in one batch.
  await node.app.raft.propose({
    kind: 'write',
    compare: [],
    then: [
      { type: 'tenant-rename', tenant: 'a', name: 'vault' },
      { type: 'put', tenant: 'vault', collection: 'c', key: 'k', data: Buffer.from('"secret"') },
      { type: 'tenant-delete', tenant: 'vault', recursive: true },
    ],
  })
  for (const reader of readers) {
    await reader.ended
    t.strictSame(reader.changes, [])
    matches(t, reader.problem, { code: 'RIGHTS_CHANGED', revision: 4 })
  }
  matches(t, await poll, { status: 409, body: { code: 'RIGHTS_CHANGED', revision: 4 } })
  for (const reader of permitted) {
    await reader.ended
    t.equal(reader.changes[1]!.data, 'secret')
  }
})

test('does not name a tenant that is hidden during the read barrier', async (t) => {
  const node = await start(t)
  await create(node, 'a', 'own')
  const { raft } = node.app
  const barrier = raft.readBarrier.bind(raft)
  const requests = [
    () => node.get('/tenants/1/collections/none/keys?revision=4', ann),
    () => node.post('/tenants/1/revert', { revision: 4, collection: 'none', dryRun: true }, ann),
  ]
  for (const request of requests) {
    raft.readBarrier = async () => {
      raft.readBarrier = barrier
      await node.put('/tenants/1', { name: 'vault' }, admin)
      return barrier()
    }
    const response = await request()
    t.equal(response.status, 403)
    t.notMatch(response.text, /vault/)
    await node.put('/tenants/1', { name: 'a' }, admin)
  }
})
