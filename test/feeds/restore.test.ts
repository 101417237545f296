import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import t, { type Test } from 'tap'
import { Feed } from '../../plugins/feed/feed.ts'
import { ResponseOutlet } from '../../plugins/feed/outlet.ts'
import type { Source } from '../../plugins/feed/source.ts'
import { Database } from '../../storage/database/database.ts'
import { installImage } from '../../storage/snapshots/image.ts'
import { Problem } from '../../model/problem.ts'
import type { Command, WriteCommand } from '../../model/types.ts'
import { applyAll, imageChunks, streamed } from '../support/database/filled-database.ts'
import { matches } from '../support/matches.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { SlowReader } from './slow-reader.ts'
import { StreamReader } from './stream-reader.ts'
import { post } from './random-writes.ts'

// A snapshot can contain changes that the node has never applied from its log. Readers of the node must still get these
// changes.

const framings = ['sse', 'ndjson'] as const

/** Creates a second database with the same state and additional commands. */
async function ahead (app: FastifyInstance, commands: Command[]): Promise<Database> {
  const other = await Database.open(new MemoryStore())
  await installImage(other, streamed(await imageChunks(app.database)))
  await applyAll(other, commands)
  return other
}

async function install (app: FastifyInstance, other: Database): Promise<void> {
  await installImage(app.database, streamed(await imageChunks(other)))
}

function put (key: string, data = 1 as unknown): WriteCommand {
  return {
    kind: 'write',
    timestamp: 1,
    compare: [],
    then: [{ type: 'put', tenant: 'a', collection: 'c', key, tags: ['red'], data: Buffer.from(JSON.stringify(data)) }],
  }
}

const trim: Command = { kind: 'trim', timestamp: 1, firstRevision: 20 }

async function startWithData (t: Test, overrides = {}): Promise<{ app: FastifyInstance, url: string }> {
  const node = await startNode(t, overrides)
  await post(node.app, '/tenants', { name: 'a' })
  await post(node.app, '/tenants/a/collections', { name: 'c' })
  await post(node.app, '/changes', { tenant: 'a', collection: 'c', key: 'k', data: 0 })
  return node
}

function range (from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, at) => from + at)
}

t.test('streams have no gap after a snapshot is installed, and long polls wake up', async (t) => {
  const { app, url } = await startWithData(t)
  const open = (path: string) => framings.map((framing) => StreamReader.open(t, url + path, { framing }))
  const everything = await Promise.all([
    ...open('/changes'), ...open('/changes?tenant=a'), ...open('/tenants/a/changes'),
  ])
  const tagged = await Promise.all(open('/changes?tag=red'))
  const ofKey = await Promise.all(open('/changes?tenant=a&collection=c&key=k7'))
  await waitFor(() => app.feed.streams === 10 && everything.every(({ changes }) => changes.length === 3), 'the streams')
  const poll = app.inject('/changes?since=3&block=30')
  const pollOfKey = app.inject('/changes?since=3&block=30&tenant=a&collection=c&key=k7')
  const pollOfOther = app.inject('/changes?since=3&block=30&tag=later')
  await waitFor(() => app.feed.waiters.size === 3, 'the long polls')

  await install(app, await ahead(app, range(4, 40).map((at) => put(`k${at}`))))
  t.strictSame({ first: app.feed.tail.firstRevision, last: app.feed.tail.lastRevision, bytes: app.feed.tail.bytes },
    { first: 41, last: 40, bytes: 0 }, 'the tail is empty')
  const revisions = async (answer: Promise<{ json: () => any }>): Promise<number[]> => (
    (await answer).json().changes.map(({ revision }: { revision: number }) => revision))
  t.strictSame(await revisions(poll), range(4, 40))
  t.strictSame(await revisions(pollOfKey), [7])
  await waitFor(() => everything.every(({ changes }) => changes.length === 40), 'the changes of the snapshot')
  for (const reader of everything) t.strictSame(reader.revisions, range(1, 40))
  const haveReceived = (readers: StreamReader[], count: number): boolean => (
    readers.every(({ changes }) => changes.length === count))
  await waitFor(() => haveReceived(tagged, 37) && haveReceived(ofKey, 3), 'the matching changes of the snapshot')
  for (const reader of tagged) t.strictSame(reader.revisions, range(4, 40))
  for (const reader of ofKey) t.strictSame(reader.revisions, [1, 2, 7])

  await applyAll(app.database, [put('k7'), { ...put('k8'), then: [{ type: 'put', tags: ['later'] }] }])
  await waitFor(() => haveReceived(ofKey, 4), 'new changes')
  for (const reader of everything.slice(0, 2)) {
    await waitFor(() => haveReceived([reader], 42), 'the newest change')
    t.strictSame(reader.revisions, range(1, 42))
  }
  t.strictSame(await revisions(pollOfOther), [42], 'the long poll continued to wait')
  t.equal(app.feed.streams, 10)
})

t.test('ends global feeds with HISTORY_GONE after a gap, and continues tenant feeds', async (t) => {
  const { app, url } = await startWithData(t)
  const open = (path: string) => framings.map((framing) => StreamReader.open(t, url + path, { framing }))
  const ending = await Promise.all([...open('/changes'), ...open('/changes?tag=red'), ...open('/changes?tenant=a')])
  const tenants = await Promise.all(open('/tenants/a/changes'))
  await waitFor(() => app.feed.streams === 8 && tenants.every(({ changes }) => changes.length === 3), 'the streams')
  const poll = app.inject('/changes?since=3&block=30')
  await waitFor(() => app.feed.waiters.size === 1, 'the long poll')

  await install(app, await ahead(app, [...range(4, 40).map((at) => put(`k${at % 10}`)), trim]))
  for (const reader of ending) {
    t.equal(await reader.ended, true, 'the response is complete')
    matches(t, reader.problem, { status: 410, code: 'HISTORY_GONE', firstRevision: 20 })
    t.ok(reader.revisions.every((revision) => revision <= 3), 'no changes after the gap')
  }
  const answer = await poll
  matches(t, answer.json(), { status: 410, code: 'HISTORY_GONE', firstRevision: 20 })
  await waitFor(() => tenants.every(({ lastEventId }) => lastEventId === '40'), 'the feed of the tenant')
  t.ok(tenants.every((reader) => reader.revisions.join() === [1, 2, 3, ...range(31, 40)].join()))
  t.equal(app.feed.streams, 2)
})

t.test('ends the streams of a tenant that the snapshot does not contain', async (t) => {
  const { app, url } = await startWithData(t)
  const readers = await Promise.all(['/changes?tenant=a', '/tenants/a/changes'].flatMap((path) => (
    framings.map((framing) => StreamReader.open(t, url + path, { framing })))))
  await waitFor(() => readers.every(({ changes }) => changes.length === 3), 'the streams')
  await install(app, await ahead(app, [
    { ...put('k'), then: [{ type: 'tenant-delete', tenant: 'a', recursive: true }] },
  ]))
  for (const [at, reader] of readers.entries()) {
    t.equal(await reader.ended, true, 'the response is complete')
    matches(t, reader.problem, { status: 404, code: 'TENANT_NOT_FOUND' })
    if (at < 2) t.equal(reader.changes.at(-1)!.type, 'tenant-delete')
  }
})

t.test('continues streams that read from disk while a snapshot is installed', async (t) => {
  const { app, url } = await startWithData(t, { feedTailBytesMax: 64 * 1024, streamBufferBytesMax: 4096 })
  await applyAll(app.database, range(4, 1000).map((at) => put(`k${at}`, 'x'.repeat(2000))))
  const other = await ahead(app, range(1001, 1500).map((at) => put(`k${at}`, 'x'.repeat(2000))))
  const fast = await Promise.all(framings.map((framing) => StreamReader.open(t, `${url}/changes`, { framing })))
  const slow = new SlowReader(t, url, '/changes', 'application/x-ndjson')
  await waitFor(() => app.feed.streams === 3, 'the streams')
  const page = app.inject('/changes?limit=1000')
  const image = await imageChunks(other)
  async function * chunks (): AsyncGenerator<Buffer> {
    yield * image.slice(0, 2)
    const refused = await app.inject('/changes')
    matches(t, refused.json(), { status: 503, code: 'NOT_READY' })
    slow.read()
    yield * image.slice(2)
  }
  await installImage(app.database, chunks())
  const { statusCode, body } = await page
  t.ok(statusCode === 503 || (statusCode === 200 && JSON.parse(body).changes.length > 0), 'a page is complete or rejected')
  await waitFor(() => fast.every(({ changes }) => changes.length === 1500), 'all changes')
  for (const reader of fast) t.strictSame(reader.revisions, range(1, 1500))
  await waitFor(() => slow.revisions.at(-1) === 1500, 'the slow reader')
  t.strictSame(slow.revisions, range(1, 1500))
})

t.test('continues a stream even if a read fails after the snapshot was installed', async (t) => {
  const feed = new Feed({
    lastRevision: 5,
    tailBytesMax: 1000,
    blockedReadersMax: 1,
    streamsMax: 1,
    streamHeartbeatSeconds: 1000,
    streamStallSeconds: 1000,
    streamBufferBytesMax: 1000,
    isGuarded: false,
    hasWithdrawals: false,
    renderProblem: () => Buffer.alloc(0),
  })
  t.teardown(() => feed.close())
  const reads: number[] = []
  let fail = (_error: Error): void => {}
  const source: Source = {
    selection: null,
    path: [],
    isDerived: false,
    matches: () => true,
    deletedProblem: () => null,
    firstRevision: () => 1,
    assertNoGap: () => {},
    read: (since) => {
      reads.push(since)
      if (reads.length > 1) return Promise.resolve({ changes: [], lastRevision: 10 })
      return new Promise((_resolve, reject) => { fail = reject })
    },
  }
  const response = new ServerResponse(new IncomingMessage(new Socket()))
  feed.openStream('', { outlet: new ResponseOutlet(response), source, view: null, framing: 'sse', since: 3, isFinite: false, canMove: false, hold: () => () => {} })
  t.strictSame(reads, [3])
  feed.restart(10)
  fail(new Problem('NOT_READY', { reason: 'a snapshot is being installed' }))
  await waitFor(() => reads.length === 2, 'the second read')
  t.strictSame(reads, [3, 3])
  t.strictSame([feed.streams, feed.ended.problem], [1, 0])
})

t.test('ends streams that are ahead of a newly installed snapshot', async (t) => {
  const { app, url } = await startWithData(t)
  const older = await ahead(app, [])
  await applyAll(app.database, [put('x')])
  const readers = await Promise.all(framings.map((framing) => StreamReader.open(t, `${url}/changes`, { framing })))
  await waitFor(() => readers.every(({ changes }) => changes.length === 4), 'the streams')
  await install(app, older)
  for (const reader of readers) {
    t.equal(await reader.ended, true, 'the response is complete')
    matches(t, reader.problem, { code: 'REVISION_AHEAD', since: 4, revision: 3 })
  }
})
