import t from 'tap'
import { decodeCommand } from '../../../model/command.ts'
import type { Outcome, WriteDraft } from '../../../model/types.ts'
import { WriteQueue, type EntryResult } from '../../../plugins/raft/runtime/write-queue.ts'
import type { RequestResult, WaitFor } from '../../../plugins/raft/runtime/request-result.ts'
import { WriteTimer } from '../../../plugins/raft/runtime/write-timer.ts'
import { waitFor } from '../../support/wait-for.ts'

const now = 1_000_000

interface Proposed {
  data: Buffer
  onResult: (result: EntryResult) => void
  onAppended: () => void
}

interface Built {
  queue: WriteQueue
  proposed: Proposed[]
  /** Adds a write and returns a list that receives its results. */
  add: (key: string, options?: Added) => RequestResult[]
}

function build (): Built {
  const proposed: Proposed[] = []
  const queue = new WriteQueue({
    idempotencySeconds: 60,
    expiryClock: () => 1,
    timestamp: () => now,
    wake: () => { setImmediate(() => queue.proposeIfDue()) },
    propose: (data, onResult, onAppended) => { proposed.push({ data, onResult, onAppended }) },
  })
  const add = (key: string, { bytes = 1, deadline = now, waitFor = 'applied' }: Added = {}): RequestResult[] => {
    const results: RequestResult[] = []
    const draft: WriteDraft = {
      kind: 'write',
      compare: [],
      then: [{ type: 'put', tenant: 'a', collection: 'c', key, data: Buffer.alloc(bytes, '1') }],
      receipt: { id: Buffer.alloc(10), deadline, keptUntil: deadline, isDeduplicated: false },
    }
    queue.add({ draft, waitFor, timer: new WriteTimer(), onResult: (result) => { results.push(result) } })
    return results
  }
  return { queue, proposed, add }
}

interface Added {
  bytes?: number
  deadline?: number
  waitFor?: WaitFor
}

function keysOf ({ data }: Proposed): (string | undefined)[] {
  const command = decodeCommand(data)
  const writes = command.kind === 'writes' ? command.writes : command.kind === 'write' ? [command] : []
  t.ok(writes.every(({ timestamp }) => timestamp === now))
  return writes.map(({ then }) => then[0]!.key)
}

const outcomeAt = (revision: number): Outcome => ({ ok: true, branch: 'then', written: [], revision })

t.test('combines the waiting writes, and gives each write its own outcome', async (t) => {
  const { queue, proposed, add } = build()
  const results = [add('first'), add('second')]
  queue.proposeAll()
  queue.proposeAll()
  t.equal(proposed.length, 1)
  t.strictSame(keysOf(proposed[0]!), ['first', 'second'])
  const parts = [outcomeAt(5), outcomeAt(6)]
  const outcome: Outcome = { ok: true, branch: 'then', written: [], revision: 6, parts }
  proposed[0]!.onResult({ result: 'applied', index: 9, outcome, durableAt: undefined, committedAt: undefined })
  t.strictSame(results, parts.map((own) => [{ result: 'applied', index: 9, outcome: own }]))
})

t.test('proposes a single write as a command of its own', async (t) => {
  const { queue, proposed, add } = build()
  const results = add('only')
  queue.proposeAll()
  t.equal(decodeCommand(proposed[0]!.data).kind, 'write')
  proposed[0]!.onResult({ result: 'applied', index: 9, outcome: outcomeAt(5), durableAt: undefined, committedAt: undefined })
  t.strictSame(results, [{ result: 'applied', index: 9, outcome: outcomeAt(5) }])
})

t.test('limits the size of an entry', async (t) => {
  const { queue, proposed, add } = build()
  for (const key of ['a', 'b', 'c', 'd']) add(key, { bytes: 150_000 })
  queue.proposeAll()
  t.strictSame(proposed.map(keysOf), [['a', 'b'], ['c', 'd']])
})

t.test('does not propose expired writes', async (t) => {
  const { queue, proposed, add } = build()
  const [late, inTime] = [add('late', { deadline: now - 1 }), add('in time')]
  queue.proposeAll()
  t.strictSame(proposed.map(keysOf), [['in time']])
  t.strictSame(late, [{ result: 'expired', now }])
  t.strictSame(inTime, [])
})

t.test('reports appended writes only to callers that wait for this, and a refusal to all', async (t) => {
  const { queue, proposed, add } = build()
  const [applied, appended] = [add('a'), add('b', { waitFor: 'appended' })]
  queue.proposeAll()
  proposed[0]!.onAppended()
  t.strictSame([applied, appended], [[], [{ result: 'appended' }]])
  proposed[0]!.onResult({ result: 'not-leader' })
  t.strictSame([applied, appended], [[{ result: 'not-leader' }], [{ result: 'appended' }, { result: 'not-leader' }]])
})

t.test('proposes a single write at once, and gathers writes during an unfinished entry', async (t) => {
  const { queue, proposed, add } = build()
  for (const key of ['a', 'b', 'c']) {
    add(key)
    queue.proposeIfDue()
  }
  t.strictSame(proposed.map(keysOf), [['a']])
  proposed[0]!.onResult({ result: 'not-leader' })
  queue.proposeIfDue()
  t.strictSame(proposed.map(keysOf), [['a'], ['b', 'c']])
  add('d')
  queue.proposeIfDue()
  await waitFor(() => proposed.length === 3, 'the next entry, although the previous entry has no result')
})

t.test('counts both branches of a transaction towards the size of an entry', async (t) => {
  const { queue, proposed, add } = build()
  const draft: WriteDraft = { kind: 'write', compare: [], then: [], else: [{ type: 'put', data: Buffer.alloc(300_000, '1') }] }
  queue.add({ draft, waitFor: 'applied', timer: new WriteTimer(), onResult: () => {} })
  add('small')
  queue.proposeAll()
  t.equal(proposed.length, 2)
})
