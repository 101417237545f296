import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { test, type Test } from 'tap'
import type { Config } from '../../app/config.ts'
import { FairSemaphore } from '../../plugins/shares/fair-semaphore.ts'
import { SharedLimit } from '../../plugins/shares/shared-limit.ts'
import { readCatalogHistory } from '../../storage/read/branch.ts'
import { readLineage } from '../../storage/read/lineage.ts'
import { bearer, files } from '../auth/files.ts'
import { stallDisk } from '../support/disks/stalled-disk.ts'
import { keysPath, startNode, startNodeWithCollection, type ApiResponse, type TestNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

const [greedy, modest] = [bearer('greedy'), bearer('modest')]

async function startShared (t: Test, overrides: Partial<Config>): Promise<TestNode> {
  const node = await startNode(t, { ...files(t, { tokens: ['greedy', 'modest'] }).config, ...overrides })
  await node.post('/tenants', { name: 'acme' }, modest)
  await node.post('/tenants/acme/collections', { name: 'settings' }, modest)
  return node
}

test('gives one owner the whole limit, and each later owner half of the free reserve', async (t) => {
  const limit = new SharedLimit(100)
  const taken = [...'abcdefg'].map((owner) => {
    let count = 0
    for (; limit.hasRoom(owner); count++) limit.add(owner)
    return count
  })
  t.strictSame(taken, [100, 13, 6, 3, 2, 1, 0])
  t.equal(new SharedLimit(0).hasRoom('a'), false)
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
})
