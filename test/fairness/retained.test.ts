import assert from 'node:assert/strict'
import { test, type Test } from 'tap'
import { RowCache } from '../../storage/engine/row-cache.ts'
import { keysPath, startNode, startNodeWithCollection, type TestNode } from '../support/node.ts'
import { retainedBytes, useUpPool } from '../support/retained-bytes.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { waitFor } from '../support/wait-for.ts'

// A large pool stands out from all other allocations.
Buffer.poolSize = 1024 * 1024
const runs = 20

async function assertKeepsNoPools (t: Test, name: string, run: (at: number) => Promise<unknown>): Promise<void> {
  const limit = retainedBytes().buffers + runs / 2 * Buffer.poolSize
  for (let at = 0; at < runs; at++) {
    useUpPool()
    await run(at)
  }
  await t.resolves(waitFor(() => retainedBytes().buffers < limit, 'the pools to be freed', 5), name)
}

/** Opens the peer port, and returns its address. */
async function announce ({ app, port }: TestNode): Promise<string> {
  const host = '127.0.0.1'
  const address = await app.raft.listen(host, 0)
  await app.raft.announce({ peer: { host, port: Number(address.split(':')[1]) }, api: { host, port } })
  return address
}

test('keeps no pool of buffers for a request, on the leader or on a follower', async (t) => {
  const leader = await startNodeWithCollection(t)
  const join = await announce(leader)
  const follower = await startNode(t, { join })
  await announce(follower)
  const authorization = `Bearer ${(await leader.post('/auth/enable', {})).body.secret}`
  await waitFor(async () => (await follower.get(keysPath, { authorization })).status === 200, 'the follower')

  async function call (method: 'GET' | 'PUT' | 'POST', path: string, body?: object, headers = {}): Promise<void> {
    const { status, text } = await follower.request(method, path, body, { authorization, ...headers })
    assert(status < 300, text)
  }
  async function writeAndRead (at: number): Promise<void> {
    await call('PUT', `${keysPath}/k${at}`, { data: at })
    await call('GET', `${keysPath}/k${at}`)
  }
  const change = (at: number) => ({ tenant: 'acme', collection: 'settings', key: `k${at}`, data: 'new' })
  const cases: Record<string, (at: number) => Promise<unknown>> = {
    'new keys': writeAndRead,
    'changed keys': writeAndRead,
    'idempotency keys': async (at) => {
      for (let count = 0; count < 2; count++) await call('POST', '/changes', change(at), { 'idempotency-key': `i${at}` })
    },
    'lines of streams': async (at) => leader.app.feed.tail.frame(at + 1).encode('ndjson'),
    'events of streams': async (at) => leader.app.feed.tail.frame(at + 1).encode('sse'),
    'keys that expire': (at) => call('PUT', `${keysPath}/k${at}`, { data: 1, ttlSeconds: 600, keepPrevious: true }),
    tenants: (at) => call('POST', '/tenants', { name: `t${at}` }),
    tokens: (at) => call('POST', '/tokens', { name: `t${at}`, read: ['acme'] }),
    leases: () => call('POST', '/leases', { ttlSeconds: 600 }),
    proposals: (at) => call('POST', '/imports', { propose: true, changes: [{ ...change(at), key: `p${at}` }] }),
  }
  for (const [name, run] of Object.entries(cases)) await assertKeepsNoPools(t, name, run)
  await leader.app.close()
  await assertKeepsNoPools(t, 'queued writes', (at) => call('POST', '/changes?ack=queue', change(at)))
})

test('keeps the cache of values within its size, if keys and values are views', async (t) => {
  const bytesMax = 8 * 1024 * 1024
  const total = (): number => Object.values(retainedBytes()).reduce((a, b) => a + b)
  const before = total()
  const cache = new RowCache(new MemoryStore(), { get: () => undefined }, bytesMax)
  for (let at = 0; at < 20_000; at++) {
    const request = Buffer.alloc(2000, `${at} `)
    cache.set({ tenant: 1, collection: 2, key: request.toString().slice(0, 20) }, request.subarray(0, 100), true)
  }
  const used = total() - before
  t.ok(used <= cache.bytes && cache.bytes <= bytesMax, `${used} bytes in use, ${cache.bytes} counted`)
})
