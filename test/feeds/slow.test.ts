import type { ServerResponse } from 'node:http'
import t from 'tap'
import type { FastifyInstance } from 'fastify'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { SlowReader } from './slow-reader.ts'
import { StreamReader } from './stream-reader.ts'
import { post } from './random-writes.ts'

const changeBytes = 40_000
/** Number of changes. All changes together are larger than the socket buffers of both sides. */
const changes = 400
const together = 3
const streamBufferBytesMax = 64 * 1024
/**
 * Target size of a chunk. The last change in a chunk can exceed this size. The node checks the buffer limit before each
 * chunk.
 */
const chunkBytes = 64 * 1024

const media = [['server-sent events', 'text/event-stream'], ['lines', 'application/x-ndjson']] as const

for (const [what, accept] of media) {
  t.test(`limits the buffer of a stalled ${what} reader, and later sends the rest`, async (t) => {
    const { app, url } = await startNode(t, { feedTailBytesMax: 1024 * 1024, streamBufferBytesMax })
    const buffered = watch(app)
    const slow = new SlowReader(t, url, '/changes?since=0', accept)
    const fast = await StreamReader.open(t, `${url}/changes?since=0`, { framing: 'ndjson' })
    await waitFor(() => app.feed.streams === 2, 'both streams')
    await write(app, changes)
    await waitFor(() => fast.changes.length === changes, 'the fast reader to receive all changes')
    t.ok(app.feed.tail.firstRevision > changes / 2, 'the missing changes are no longer in memory')
    t.ok(buffered() > streamBufferBytesMax, 'the node buffers data')
    const most = streamBufferBytesMax + chunkBytes + 2 * changeBytes
    t.ok(buffered() < most, `buffered ${buffered()} bytes, limit ${most}`)

    slow.read()
    await waitFor(() => slow.revisions.length === changes, 'the slow reader to receive all changes')
    await write(app, 5)
    await waitFor(() => slow.revisions.length >= changes + 5, 'the newest change')
    t.strictSame(slow.revisions, Array.from({ length: changes + 5 }, (_, at) => at + 1))
    t.ok(buffered() < most, `buffered ${buffered()} bytes at the end, limit ${most}`)
  })
}

t.test('sends every change once to a reader that pauses often, even with a small buffer', async (t) => {
  // The buffer limit is below the high-water mark of the socket.
  const { app, url } = await startNode(t, { feedTailBytesMax: 64 * 1024, streamBufferBytesMax: 4096 })
  const slow = new SlowReader(t, url, '/changes?since=0', 'text/event-stream')
  for (let round = 1; round <= 5; round++) {
    slow.socket.pause()
    await write(app, 800, 5000)
    slow.read()
    if (round % 2 === 0) continue
    await waitFor(() => slow.revisions.length >= app.database.revision, 'the reader to receive all changes')
  }
  t.strictSame(slow.revisions, Array.from({ length: app.database.revision }, (_, at) => at + 1))
})

t.test('sends rare changes from disk to a reader that connects later', async (t) => {
  const { app, url } = await startNode(t, { feedTailBytesMax: 64 * 1024, pageScanMax: 50 })
  const rare: number[] = []
  for (let round = 0; round < 3; round++) {
    await write(app, 120, 1000)
    await post(app, '/changes', { data: 1, tags: ['rare'] })
    rare.push(app.database.revision)
  }
  await write(app, 120, 1000)
  const reader = await StreamReader.open(t, `${url}/changes?since=0&tag=rare`, { framing: 'sse' })
  await waitFor(() => reader.changes.length === rare.length, 'the changes')
  t.strictSame(reader.revisions, rare)
})

t.test('does not buffer large changes for a reader that never started to read', async (t) => {
  const { app, url } = await startNode(t, { feedTailBytesMax: 64 * 1024, streamBufferBytesMax })
  const bytes = 1_000_000
  await write(app, 30, bytes)
  const buffered = watch(app)
  const slow = new SlowReader(t, url, '/changes?since=0', 'application/x-ndjson')
  await waitFor(() => buffered() > 0, 'a full buffer')
  const most = streamBufferBytesMax + chunkBytes + 2 * bytes
  slow.read()
  await waitFor(() => slow.revisions.length === 30, 'all changes')
  t.ok(buffered() < most, `buffered ${buffered()} bytes, limit ${most}`)
})

t.test('closes a stalled stream after the timeout, and keeps the others open', async (t) => {
  const seconds = { streamStallSeconds: 1, streamHeartbeatSeconds: 1 }
  const { app, url } = await startNode(t, { ...seconds, streamBufferBytesMax })
  const slow = new SlowReader(t, url, '/changes?since=0', 'text/event-stream')
  const quiet = await StreamReader.open(t, `${url}/changes?since=0&tag=none`, { framing: 'sse' })
  const fast = await StreamReader.open(t, `${url}/changes?since=0`, { framing: 'sse' })
  await write(app, changes)
  await waitFor(() => app.feed.ended.stalled === 1, 'the stream to be closed')
  slow.read()
  await slow.closed
  const { revisions } = slow
  t.ok(revisions.length < changes, 'the node does not send the remaining changes')
  t.strictSame(revisions, Array.from(revisions, (_, at) => at + 1))
  t.equal(app.feed.streams, 2)
  await write(app, 1)
  await waitFor(() => fast.changes.length === changes + 1, 'the others to continue')
  t.equal(quiet.problem, null)
  t.strictSame(app.feed.ended, { client: 0, stalled: 1, shutdown: 0, problem: 0, unhealthy: 0 })
})

t.test('keeps a slow stream open even if one change takes longer than the stall timeout', async (t) => {
  const stallSeconds = 3
  const bytes = 16 * 1024 * 1024
  const { app, url } = await startNode(t, {
    streamStallSeconds: stallSeconds, streamHeartbeatSeconds: 1, bodyBytesMax: 2 * bytes,
  })
  const slow = new SlowReader(t, url, '/changes?since=0', 'application/x-ndjson')
  await waitFor(() => app.feed.streams === 1, 'the stream')
  await post(app, '/changes', { data: 'x'.repeat(bytes) })
  // At this speed, the client needs three times the stall timeout to read the change.
  slow.readAtMost(bytes / (stallSeconds * 3))
  let isClosed = false
  void slow.closed.then(() => { isClosed = true })
  await waitFor(() => isClosed || slow.text.length > bytes, 'the change', 120)
  await post(app, '/changes', { data: 'after it' })
  await waitFor(() => isClosed || slow.text.includes('"after it"}\n'), 'the newest change')
  t.strictSame(slow.revisions, [1, 2])
  t.strictSame(app.feed.ended, { client: 0, stalled: 0, shutdown: 0, problem: 0, unhealthy: 0 })
})

t.test('closes a stalled stream even if it was idle before the stall', async (t) => {
  const { app, url } = await startNode(t, { streamStallSeconds: 1, streamBufferBytesMax })
  const slow = new SlowReader(t, url, '/changes?since=0', 'application/x-ndjson')
  await waitFor(() => app.feed.streams === 1, 'the stream')
  let checks = 0
  app.server.on('timeout', () => checks++)
  await waitFor(() => checks > 0, 'a check of the idle stream')
  t.equal(app.feed.streams, 1, 'the idle stream stays open')
  await write(app, changes)
  await waitFor(() => app.feed.ended.stalled === 1, 'the stream to be closed')
  slow.read()
  await slow.closed
})

t.test('removes streams in any state when their clients disconnect', async (t) => {
  const { app, url } = await startNode(t, { feedTailBytesMax: 64 * 1024, streamBufferBytesMax })
  await write(app, changes)
  for (const readers of [30, 30]) {
    const slow = Array.from({ length: readers }, () => new SlowReader(t, url, '/changes?since=0', 'text/event-stream'))
    // Clients disconnect before the stream opens, while the node reads from disk, and while the stream waits.
    for (const [at, { socket }] of slow.entries()) {
      await new Promise<void>((resolve) => { socket.connecting ? socket.once('connect', resolve) : resolve() })
      if (at % 3 === 0) socket.destroy()
      else if (at % 3 === 1) setImmediate(() => socket.resetAndDestroy())
    }
    await waitFor(() => app.feed.streams <= readers / 3, 'the disconnected streams to close')
    await waitFor(() => app.feed.streams === readers / 3, 'the other streams')
    for (const { socket } of slow) socket.destroy()
    await t.resolves(waitFor(() => app.feed.streams === 0, 'all streams to close'))
  }
})

/** Writes changes of 40 kB by default, a few at a time. */
async function write (app: FastifyInstance, count: number, bytes = changeBytes): Promise<void> {
  for (let left = count; left > 0; left -= together) {
    const changes = Array.from({ length: Math.min(left, together) }, () => ({ data: 'x'.repeat(bytes) }))
    await post(app, '/changes', { changes })
  }
}

/** Returns a function that reports the maximum number of buffered bytes in one response so far. */
function watch (app: FastifyInstance): () => number {
  let most = 0
  app.server.on('request', (_request, response: ServerResponse) => {
    const send = response.write.bind(response) as (bytes: Buffer) => boolean
    response.write = (bytes: Buffer) => {
      const taken = send(bytes)
      most = Math.max(most, response.writableLength)
      return taken
    }
  })
  return () => most
}
