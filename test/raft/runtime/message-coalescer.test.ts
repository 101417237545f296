import { mock } from 'node:test'
import t, { type Test } from 'tap'
import type { Append, AppendResponse, Entry, Message } from '../../../plugins/raft/core/index.ts'
import { MessageCoalescer } from '../../../plugins/raft/runtime/message-coalescer.ts'
import fc, { holds } from '../../support/fast-check.ts'

const append = (to: string, index: number, commit: number, entries = 0, term = 1): Append => ({
  type: 'append',
  from: '1',
  to,
  term,
  index,
  logTerm: term,
  commit,
  entries: Array.from({ length: entries }, (_, at): Entry => (
    { index: index + at + 1, term, type: 0, data: Buffer.alloc(0) })),
})

const response = (to: string, index: number, term = 1): AppendResponse => (
  { type: 'append-response', from: '1', to, term, index, reject: false, hint: 0, hintTerm: 0 })

const heartbeat = (to: string): Message => ({ type: 'heartbeat', from: '1', to, term: 1, commit: 0, context: null })

function build (t: Test): { coalescer: MessageCoalescer, sent: Message[] } {
  const sent: Message[] = []
  const coalescer = new MessageCoalescer((message) => { sent.push(message) })
  t.teardown(() => { coalescer.close() })
  return { coalescer, sent }
}

t.test('drops an empty append when the next append contains its commit index', async (t) => {
  const { coalescer, sent } = build(t)
  coalescer.send(append('2', 5, 5))
  coalescer.send(append('2', 5, 6, 2))
  t.strictSame(sent, [append('2', 5, 6, 2)])
})

t.test('sends a delayed empty append before an append that does not supersede it', async (t) => {
  const { coalescer, sent } = build(t)
  for (const newer of [append('2', 5, 3, 1), append('2', 4, 5, 1), append('2', 5, 5, 1, 2)]) {
    coalescer.send(append('2', 5, 5))
    coalescer.send(newer)
    t.strictSame(sent.splice(0), [append('2', 5, 5), newer])
  }
})

t.test('sends a delayed append before other messages to the same node', async (t) => {
  const { coalescer, sent } = build(t)
  coalescer.send(append('2', 5, 5))
  coalescer.send(heartbeat('3'))
  t.strictSame(sent, [heartbeat('3')], 'messages to other nodes are not delayed')
  coalescer.send(heartbeat('2'))
  t.strictSame(sent.slice(1), [append('2', 5, 5), heartbeat('2')])
})

t.test('sends a delayed append after a timeout, or at once on flush', async (t) => {
  const { coalescer, sent } = build(t)
  for (const to of ['2', '3']) coalescer.send(append(to, 5, 5))
  coalescer.flushNow('3')
  coalescer.flushNow('3')
  t.strictSame(sent, [append('3', 5, 5)])
  while (sent.length < 2) await new Promise((resolve) => { setImmediate(resolve) })
  t.strictSame(sent, [append('3', 5, 5), append('2', 5, 5)])
})

t.test('sends only the last append response of a turn', async (t) => {
  const { coalescer, sent } = build(t)
  for (const index of [3, 4, 7]) coalescer.send(response('2', index))
  t.strictSame(sent, [])
  t.equal(coalescer.hasPending, true)
  coalescer.endTurn()
  t.strictSame(sent, [response('2', 7)])
  t.equal(coalescer.hasPending, false)
})

t.test('sends a response if no later response supersedes it', async (t) => {
  const { coalescer, sent } = build(t)
  coalescer.send(response('2', 7))
  coalescer.send(response('2', 3))
  coalescer.send(response('2', 9, 2))
  coalescer.send({ ...response('2', 12, 2), reject: true })
  t.strictSame(sent, [response('2', 7), response('2', 3), response('2', 9, 2), { ...response('2', 12, 2), reject: true }])
})

t.test('keeps the order for each node and drops only superseded messages', async (t) => {
  const message = fc.oneof(
    fc.record({ to: fc.constantFrom('2', '3'), index: fc.nat(4), commit: fc.nat(4), entries: fc.nat(1), term: fc.nat(1) })
      .map(({ to, index, commit, entries, term }) => append(to, index, commit, entries, term)),
    fc.record({ to: fc.constantFrom('2', '3'), index: fc.nat(4), term: fc.nat(1) })
      .map(({ to, index, term }) => response(to, index, term)),
    fc.constantFrom('2', '3').map(heartbeat),
    fc.constant('turn' as const)
  )
  await holds(t, fc.property(fc.array(message, { maxLength: 40 }), (messages) => {
    const sent: Message[] = []
    const coalescer = new MessageCoalescer((one) => { sent.push(one) })
    for (const one of messages) {
      if (one === 'turn') coalescer.endTurn()
      else coalescer.send(one)
    }
    for (const to of ['2', '3']) coalescer.flushNow(to)
    coalescer.endTurn()
    coalescer.close()
    for (const to of ['2', '3']) {
      const got = sent.filter((one) => one.to === to)
      const wanted = messages.filter((one) => one !== 'turn' && one.to === to) as Message[]
      // The coalescer sends responses at the end of the event loop turn, so other messages can overtake responses.
      for (const isResponse of [true, false]) {
        let at = 0
        const kept = got.filter((one) => (one.type === 'append-response') === isResponse)
        for (const one of wanted.filter((each) => (each.type === 'append-response') === isResponse)) {
          if (one === kept[at]) at++
          else if (!kept.slice(at).some((later) => supersedes(later, one))) throw new Error(`${JSON.stringify(one)} is missing`)
        }
        if (at !== kept.length) throw new Error('sent an unexpected message, or changed the order')
      }
    }
  }), { numRuns: 500 })
})

function supersedes (later: Message, missing: Message): boolean {
  if (later.type !== missing.type || later.term !== missing.term) return false
  if (later.type === 'append' && missing.type === 'append') {
    return missing.entries.length === 0 && later.index >= missing.index && later.commit >= missing.commit
  }
  return later.type === 'append-response' && missing.type === 'append-response' && later.index >= missing.index
}

t.test('restarts the delay after an empty append is dropped', async (t) => {
  mock.timers.enable({ apis: ['setTimeout'] })
  try {
    const { coalescer, sent } = build(t)
    coalescer.send(append('2', 5, 5))
    coalescer.send(append('2', 5, 5, 1))
    mock.timers.tick(1)
    coalescer.send(append('2', 6, 6))
    mock.timers.tick(1)
    t.strictSame(sent, [append('2', 5, 5, 1)])
    mock.timers.tick(1)
    t.strictSame(sent.slice(1), [append('2', 6, 6)])
  } finally {
    mock.timers.reset()
  }
})
