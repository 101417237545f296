import { once } from 'node:events'
import { mock } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import pino from 'pino'
import t from 'tap'
import { emptyConfiguration } from '../../../plugins/raft/core/index.ts'
import { methods } from '../../../plugins/raft/requests/forwarding.ts'
import { PeerDispatcher, type PeerDispatcherOptions } from '../../../plugins/raft/peer-api/dispatcher.ts'
import { PeerError } from '../../../plugins/raft/transport/index.ts'
import { ImageError } from '../../../storage/snapshots/image.ts'

const [a, b] = ['a'.repeat(16), 'b'.repeat(16)]

function build (more: Partial<PeerDispatcherOptions>): { dispatcher: PeerDispatcher, reports: [string, boolean][] } {
  const reports: [string, boolean][] = []
  const dispatcher = new PeerDispatcher({
    runtime: () => ({
      leader: a,
      step: () => {},
      flushNow: () => {},
      reportBusy: () => {},
      reportSnapshot: (id, arrived) => { reports.push([id, arrived]) },
    }),
    appliedIndex: () => 7,
    router: { answer: async () => ({ result: 'not-leader' }) },
    admission: { answer: async (body) => body, reachability: { answer: async (body) => body } },
    queries: { respond: async (body) => body },
    fetched: { receive: async () => null },
    transport: { request: async () => Buffer.alloc(0) },
    log: pino({ level: 'silent' }),
    ...more,
  })
  return { dispatcher, reports }
}

t.test('reports an installed snapshot to the next leader if the first request fails', async (t) => {
  const requested: string[] = []
  const leaders = [a, null, b]
  const { dispatcher } = build({
    runtime: () => ({
      leader: leaders.shift() ?? null,
      step: () => {},
      flushNow: () => {},
      reportBusy: () => {},
      reportSnapshot: () => {},
    }),
    transport: {
      request: async (to, method) => {
        requested.push(to)
        t.equal(method, methods.snapshotInstalled)
        if (to === a) throw new PeerError('not connected', false)
        return Buffer.alloc(0)
      },
    },
  })
  await dispatcher.reportInstalled(7, new AbortController().signal)
  t.strictSame(requested, [a, b])
})

t.test('stops reporting a snapshot when the node applies newer entries or shuts down', async (t) => {
  let applied = 7
  const { dispatcher } = build({
    appliedIndex: () => applied,
    transport: {
      request: async () => {
        applied++
        throw new PeerError('no response', true)
      },
    },
  })
  await dispatcher.reportInstalled(7, new AbortController().signal)
  t.equal(applied, 8)
  const closing = new AbortController()
  const requested = new EventTarget()
  const { dispatcher: other } = build({
    transport: {
      request: async () => {
        requested.dispatchEvent(new Event('requested'))
        throw new PeerError('no response', true)
      },
    },
  })
  const first = once(requested, 'requested')
  const reporting = other.reportInstalled(7, closing.signal)
  await first
  closing.abort()
  await reporting
})

t.test('passes snapshot reports and the id of their sender to the runtime', async (t) => {
  const { dispatcher, reports } = build({})
  await dispatcher.answer(b, methods.snapshotInstalled, Buffer.alloc(0))
  await dispatcher.answer(b, methods.snapshotFailed, Buffer.alloc(0))
  t.strictSame(reports, [[b, true], [b, false]])
  await t.rejects(dispatcher.answer(b, 99, Buffer.alloc(0)), /unknown request 99/)
})

t.test('logs a damaged leader on both nodes, and pauses before the next download', async (t) => {
  mock.timers.enable({ apis: ['setTimeout'] })
  t.teardown(() => mock.timers.reset())
  const lines: string[] = []
  const log = pino({ level: 'error' }, { write: (line) => { lines.push(line) } })
  const leader = build({ log })
  const follower = build({
    log,
    fetched: { receive: () => Promise.reject(new ImageError('IMAGE_SOURCE_DAMAGED', 'checksum mismatch')) },
    transport: { request: (_to, method, body) => leader.dispatcher.answer(b, method, body) },
  })
  const snapshot = { index: 9, term: 1, configuration: emptyConfiguration }
  follower.dispatcher.receive({ type: 'snapshot', from: a, to: b, term: 1, snapshot })
  await setImmediate()
  t.match(lines.join(), /"leader":"a{16}".*checksum mismatch.*the leader is damaged.*changewell member lead/)
  t.strictSame(leader.reports, [])
  mock.timers.tick(60_000)
  t.strictSame(leader.reports, [[b, false]])
  t.match(lines[1], /damage in the database of this node.*changewell member lead/)
})
