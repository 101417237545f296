import { once } from 'node:events'
import { request, type ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { test, type Test } from 'tap'
import type { Config } from '../../app/config.ts'
import { PendingRequests } from '../../plugins/raft/requests/pending-requests.ts'
import { FairSemaphore } from '../../plugins/fairness/fair-semaphore.ts'
import { FairLimit } from '../../plugins/fairness/fair-limit.ts'
import { readCatalogHistory } from '../../storage/read/branch.ts'
import { readLineage } from '../../storage/read/lineage.ts'
import { catalogRevisionKey } from '../../storage/rows/keys.ts'
import { InverseIndex } from '../../storage/rows/inverse-index.ts'
import { bearer, files } from '../auth/files.ts'
import { pass, startHook } from '../webhooks/hook.ts'
import { stallDisk } from '../support/disks/stalled-disk.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection, type ApiResponse, type TestNode } from '../support/node.ts'
import { pretendHeap } from '../support/pretend-heap.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { waitFor } from '../support/wait-for.ts'

const [greedy, modest] = [bearer('greedy'), bearer('modest')]

async function startShared (t: Test, overrides: Partial<Config>): Promise<TestNode> {
  pretendHeap(t, 512 * 1024 * 1024)
  const node = await startNode(t, { ...files(t, { tokens: ['greedy', 'modest'] }).config, ...overrides })
  await node.post('/tenants', { name: 'acme' }, modest)
  await node.post('/tenants/acme/collections', { name: 'settings' }, modest)
  return node
}

test('gives one owner the whole limit, and each later owner half of the free reserve', async (t) => {
  const limit = new FairLimit(100)
  const taken = [...'abcdefg'].map((owner) => {
    let count = 0
    for (; limit.hasRoom(owner); count++) limit.add(owner)
    return count
  })
  t.strictSame(taken, [100, 13, 6, 3, 2, 1, 0])
  t.equal(new FairLimit(0).hasRoom('a'), false)
})

test('lets waiting owners take turns, and refuses a task that gets none', async (t) => {
  const semaphore = new FairSemaphore({ turns: 1, resource: 'tasks', waitSeconds: 60 })
  let order = ''
  await Promise.all([...'aaaabbc'].map((owner) => semaphore.run(owner, () => { order += owner })))
  t.equal(order, 'ababcaa')
  const paused = new FairSemaphore({ turns: 1, resource: 'tasks', waitSeconds: 0.01, isPaused: () => true })
  let code: string | undefined
  paused.run('a', () => {}).catch((error) => { code = error.code })
  await waitFor(() => code !== undefined, 'the refusal')
  t.equal(code, 'SHARE_EXCEEDED')
})

test('accepts the write of another caller while one has all pending and queued writes', async (t) => {
  const node = await startShared(t, { writesPendingMax: 2, queueWritesMax: 2 })
  const release = stallDisk(t)
  const responses: Array<Promise<ApiResponse>> = []
  for (const query of ['', '?ack=queue']) {
    for (const caller of [greedy, greedy, greedy, modest]) {
      responses.push(node.post(`/changes${query}`, {}, caller))
      await node.get('/livez')
      await setImmediate()
    }
  }
  release()
  t.strictSame((await Promise.all(responses)).map(({ status, body }) => body.code ?? status),
    [201, 201, 'TOO_MANY_WRITES', 201, 202, 202, 'QUEUE_FULL', 202])
})

test('refuses only the bodies of a caller that has too many, until it closes them', async (t) => {
  const node = await startShared(t, {})
  const headers = { ...greedy, 'content-type': 'application/json', 'content-length': 4 * 1024 * 1024, expect: '100-continue' }
  const open = Array.from({ length: 64 }, () => request(`${node.url}/changes`, { method: 'POST', headers }).on('error', () => {}))
  await Promise.all(open.map((each) => once(each, 'continue')))
  const body = { data: 'x'.repeat(10_000) }
  t.equal((await node.post('/changes', body, greedy)).body.code, 'SHARE_EXCEEDED')
  for (const type of ['application/json', 'application/x-ndjson']) {
    const chunked = new Blob([JSON.stringify(body)]).stream()
    const response = await fetch(`${node.url}/changes`, { method: 'POST', headers: { ...greedy, 'content-type': type }, body: chunked, duplex: 'half' })
    t.match(await response.text(), '"code":"SHARE_EXCEEDED"', `${type} without a length`)
  }
  t.equal((await node.post('/changes', body, modest)).status, 201)
  for (const each of open) each.destroy()
  await waitFor(async () => (await node.post('/changes', body, greedy)).status === 201, 'room for a body')
})

test('refuses or delays large responses while their caller has too many unread ones', async (t) => {
  const node = await startShared(t, {})
  await node.put(`${keysPath}/large`, { data: 'x'.repeat(4_000_000) }, modest)
  const sockets = Array.from({ length: 7 }, () => connect(node.port, '127.0.0.1').pause())
  const get = (path: string, accept = '*/*'): string => (
    `GET ${path} HTTP/1.1\r\nhost: a\r\naccept: ${accept}\r\nauthorization: ${greedy.authorization}\r\n\r\n`)
  // The first stream never ends, so the other responses stay in the node.
  const pipelined = get('/changes?since=now', 'text/event-stream').repeat(2) + get(`${keysPath}/large`).repeat(10)
  for (const socket of sockets) socket.write(pipelined)
  await waitFor(async () => (await node.get(`${keysPath}/large`, greedy)).body.code === 'SHARE_EXCEEDED', 'a refusal')
  let isAnswered = false
  const page = node.get('/changes', greedy).finally(() => { isAnswered = true })
  t.equal((await node.get('/changes', modest)).status, 200)
  t.equal((await node.get(`${keysPath}/large`, modest)).status, 200)
  t.equal(isAnswered, false)
  for (const socket of sockets) socket.resetAndDestroy()
  t.equal((await page).status, 200)
  await waitFor(() => node.app.feed.streams === 0, 'the end of the pipelined stream')
})

test('keeps only the schemas of the requested state when it reads the history of the catalog', async (t) => {
  const node = await startNodeWithCollection(t)
  const put = (title: string) => node.put('/tenants/acme/collections/settings/schemas/a', { schema: { title } })
  await waitFor(async () => (await put('first')).status < 300, 'the first schema')
  const first = await node.revision()
  for (const title of ['second', 'third', 'fourth']) await put(title)
  const titlesIn = (steps: unknown): string[] => JSON.stringify(steps).match(/first|second|third/g) ?? []
  t.strictSame(titlesIn((await readCatalogHistory(node.app.database, null, first + 1)).steps), ['first'])
  t.strictSame(titlesIn((await readLineage(node.app.database, [1], 2)).steps), [])
})

test('reads the history once for all consumers of a tenant, and confirms nothing beyond its budget', async (t) => {
  const node = await startNodeWithCollection(t)
  const write = (count: number) => node.post('/changes', {
    changes: Array.from({ length: count }, (_, at) => ({ tenant: 'acme', collection: 'settings', key: `k${at}`, data: 1 })),
  })
  const report = (name: string, revision: number) => node.post('/tenants/acme/consumers', { name, revision, collections: [name], intervalSeconds: 3600 })
  const states = async (): Promise<string[]> => (
    (await node.get('/tenants/acme/consumers')).body.consumers.map(({ name, state }: Record<string, string>) => `${name} ${state}`))
  for (let at = 0; at < 200; at++) await report(`old${at}`, 2)
  for (let at = 0; at < 2; at++) await write(1000)
  t.match((await node.get('/metrics')).text, 'changewell_consumers{state="current"} 200', 'separate reads would exceed the budget')
  for (let at = 0; at < 100; at++) await write(1000)
  await report('recent', await node.revision() - 2000)
  t.strictSame((await states()).filter((state) => !state.endsWith(' late')), ['recent current'])
  const until = await node.revision()
  const verdictOn = async (collection: string) => (await node.post('/verdicts', { tenants: ['acme'], since: until, until, collection })).body
  matches(t, await verdictOn('old0'), { result: 'unknown', cause: 'late', running: 0, expected: 1 })
  matches(t, await verdictOn('recent'), { result: 'good', running: 1 })
})

test('limits the size of a verdict and of its request', async (t) => {
  const node = await startNodeWithCollection(t)
  const { revision: until } = (await node.put(`${keysPath}/k`, { data: 1 })).body
  const since = until - 1
  for (let at = 0; at < 100; at++) {
    await node.post('/tenants/acme/consumers', { name: `web${at}`, revision: since, rejected: { revision: until, reason: 'no' } })
  }
  const judge = (fields: object) => node.post('/verdicts', { tenants: ['acme'], since, until, ...fields })
  const { summary, suspects } = (await judge({ tenants: Array(10_000).fill('acme') })).body
  t.equal(summary, '0 of 100 instances run with it; web0, web1 and 98 others reject it')
  t.strictSame([suspects.count, suspects.instances.length], [100, 20])
  for (const fields of [{ tenants: Array(10_001).fill('acme') }, { habits: Array(101).fill({ program: 'web', unwell: 0 }) }]) {
    t.equal((await judge(fields)).status, 400, Object.keys(fields).join())
  }
})

test('gives one caller all uncommitted bytes, and another caller the reserve', async (t) => {
  const node = await startShared(t, { uncommittedBytesMax: 100_000 })
  const release = stallDisk(t)
  const responses: Array<Promise<ApiResponse>> = []
  const changes = Array.from({ length: 1000 }, () => ({ data: 1234 }))
  for (const caller of [...Array.from({ length: 10 }, () => greedy), modest]) {
    let isAnswered = false
    const before = node.app.raft.pending
    responses.push(node.post('/changes', { changes }, caller).finally(() => { isAnswered = true }))
    await waitFor(() => isAnswered || node.app.raft.pending > before, 'the write')
    await node.get('/livez')
  }
  release()
  t.strictSame((await Promise.all(responses)).map(({ status, body }) => body.code ?? status),
    [...Array(9).fill(201), 'TOO_MUCH_UNCOMMITTED', 201])
})

test('counts a large write once, and limits the pending changes by the heap', async (t) => {
  const then = Array.from({ length: 1000 }, () => ({ type: 'put' as const }))
  function accepted (heapMiB: number): number {
    pretendHeap(t, heapMiB * 1024 * 1024)
    const pending = new PendingRequests({ writesMax: 10_000, ownerOf: () => '', receiptText: () => '', onSettled: () => {} })
    pending.close()
    const write = { draft: { kind: 'write' as const, compare: [], then }, origin: undefined, receipt: null, timeoutMs: 1, leaderDeadline: 1 }
    t.throws(() => { for (;;) pending.add({ ...write, waitFor: 'applied' }) }, { code: 'TOO_MANY_WRITES' })
    return pending.size
  }
  t.strictSame([accepted(192), accepted(4096)], [200, 2097])
})

test('calls a hook for one caller while another one has all room for calls', async (t) => {
  const node = await startShared(t, { uncommittedBytesMax: 100_000 })
  const waiting: ServerResponse[] = []
  const hook = await startHook(t, (response) => { waiting.push(response) })
  await node.put('/cluster/settings', { webhooks: [{ name: 'slow', url: hook.url, timeoutMs: 60_000 }] }, modest)
  const first = node.post('/changes', { data: 'x'.repeat(99_000) }, greedy)
  await waitFor(() => waiting.length === 1, 'the first call')
  const body = { data: 'x'.repeat(2000) }
  t.equal((await node.post('/changes', body, greedy)).body.code, 'TOO_MUCH_UNCOMMITTED')
  const second = node.post('/changes', body, modest)
  await waitFor(() => waiting.length === 2, 'the second call')
  for (const response of waiting) pass(response)
  t.strictSame([(await first).status, (await second).status], [201, 201])
})

test('lists leases, tokens and schemas, and searches for receipts, only in a turn', async (t) => {
  const node = await startShared(t, {})
  const { receipt } = (await node.post('/changes?ack=leader', {}, greedy)).body
  let release!: () => void
  const blocked = new Promise<void>((resolve) => { release = resolve })
  for (let at = 0; at < 8; at++) void node.app.responses.turns.run('greedy', () => blocked)
  const paths = ['/leases', '/tokens', '/tenants/acme/collections/settings/schemas', `/receipts/${receipt}`]
  let answered = 0
  const waiting = paths.map((path) => node.get(path, greedy).finally(() => answered++))
  for (const path of paths) t.equal((await node.get(path, modest)).status, 200)
  t.equal(answered, 0)
  release()
  t.strictSame((await Promise.all(waiting)).map(({ status }) => status), [200, 200, 200, 200])
})

test('loads the index of catalog changes in steps of a limited size', async (t) => {
  const store = new MemoryStore()
  const batch = store.batch()
  const row = { id: 2, tenant: 1, name: 'c', revision: 2, schemas: [{ pattern: '*', revision: 3, text: 'x'.repeat(256 * 1024) }] }
  const value = Buffer.from(JSON.stringify([{ kind: 'collection', tenant: 1, name: 'c', row }]))
  for (let revision = 1; revision <= 40; revision++) batch.put('history', catalogRevisionKey(revision), value)
  await batch.write()
  const index = InverseIndex.after(40)
  await index.loadOlder(store)
  t.equal(index.content.from, 9)
  await index.loadOlder(store)
  t.ok(index.covers(1))
  t.strictSame(index.since(1).map(({ revision }) => revision), Array.from({ length: 40 }, (_, at) => 40 - at))
})
