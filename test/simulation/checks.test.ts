import t from 'tap'
import { Database } from '../../storage/database/database.ts'
import { readReceipt } from '../../storage/read/receipts.ts'
import type { StoredOutcome } from '../../storage/rows/outcomes.ts'
import { CommittedLog } from '../support/consistency/committed-log.ts'
import { History, type OperationKind, type OperationResult } from '../support/consistency/history.ts'
import { checkAcknowledged, checkKeys } from '../support/consistency/key-checks.ts'
import { Violation } from '../support/consistency/violation.ts'
import { MemoryStore } from '../support/store/memory-store.ts'
import { checkReceipts, checkSameOutcome } from './checks/receipt-outcomes.ts'

/** The checks at the end of a run must reject impossible histories. */

interface Call {
  kind: OperationKind
  called: number
  returned?: number
  expected?: number
  result?: OperationResult
}

const written = (revision: number, created: boolean): OperationResult => (
  { type: 'written', revision, created, database: revision })
const read = (revision: number, database: number): OperationResult => ({ type: 'read', revision, database })
const conflict = (database: number): OperationResult => ({ type: 'conflict', database })

/** Creates a history of calls on one key, in chronological order. `feed` lists the ids of the writes in feed order. */
function play (calls: readonly Call[], feed: readonly string[]): { history: History, committedLog: CommittedLog } {
  const history = new History()
  const committedLog = new CommittedLog()
  for (const [at, id] of feed.entries()) committedLog.addChange(at + 1, `{"tags":["${id}"]}`, 'a node')
  const starts = calls.map(({ kind, called, expected = 0 }, at) => ({
    at: called, action: () => history.call(String(at), kind, 'key', expected, called),
  }))
  const ends = calls.flatMap(({ returned, result }, at) => {
    if (returned === undefined || result === undefined) return []
    const operation = () => history.operations.find(({ id }) => id === String(at))!
    return [{ at: returned, action: () => history.complete(operation(), result, returned) }]
  })
  for (const { action } of [...starts, ...ends].sort((a, b) => a.at - b.at)) action()
  return { history, committedLog }
}

/** Returns the invariant that the action violates, if any. */
function violatedBy (action: () => void): string | null {
  try {
    action()
    return null
  } catch (error) {
    if (error instanceof Violation) return error.invariant
    throw error
  }
}

t.test('accepts the responses of a linearizable history', async (t) => {
  const { history, committedLog } = play([
    { kind: 'put', called: 1, returned: 4, result: written(1, true) },
    { kind: 'read', called: 2, returned: 3, result: read(1, 1) },
    { kind: 'compare', called: 5, returned: 9, expected: 1, result: written(2, false) },
    { kind: 'read', called: 6, returned: 7, result: read(1, 1) },
    { kind: 'delete', called: 10, returned: 11, result: written(3, false) },
    { kind: 'compare', called: 12, returned: 13, expected: 2, result: conflict(3) },
  ], ['0', '2', '4'])
  t.equal(violatedBy(() => checkKeys(history, committedLog)), null)
  t.equal(violatedBy(() => checkAcknowledged(history, committedLog)), null)
})

t.test('accepts either outcome of a write without a response', async (t) => {
  const visible = play([
    { kind: 'put', called: 1 },
    { kind: 'read', called: 2, returned: 3, result: read(0, 0) },
    { kind: 'read', called: 4, returned: 5, result: read(1, 1) },
  ], ['0'])
  t.equal(violatedBy(() => checkKeys(visible.history, visible.committedLog)), null)
  const lost = play([{ kind: 'put', called: 1 }, { kind: 'read', called: 2, returned: 3, result: read(0, 0) }], [])
  t.equal(violatedBy(() => checkKeys(lost.history, lost.committedLog)), null)
})

t.test('rejects responses that no order of the operations can explain', async (t) => {
  const impossible: Record<string, readonly Call[]> = {
    'an old value after a new one': [
      { kind: 'put', called: 1, returned: 2, result: written(1, true) },
      { kind: 'put', called: 3, returned: 8, result: written(2, false) },
      { kind: 'read', called: 4, returned: 5, result: read(2, 2) },
      { kind: 'read', called: 6, returned: 7, result: read(1, 2) },
    ],
    'a value that was never written': [{ kind: 'read', called: 1, returned: 2, result: read(9, 9) }],
    'two writes that both created the key': [
      { kind: 'put', called: 1, returned: 2, result: written(1, true) },
      { kind: 'put', called: 3, returned: 4, result: written(2, true) },
    ],
    'two conditional writes on the same revision': [
      { kind: 'put', called: 1, returned: 2, result: written(1, true) },
      { kind: 'compare', called: 3, returned: 6, expected: 1, result: written(2, false) },
      { kind: 'compare', called: 4, returned: 7, expected: 1, result: written(3, false) },
    ],
    'a conflict without a cause': [{ kind: 'compare', called: 1, returned: 2, expected: 0, result: conflict(0) }],
  }
  for (const [name, calls] of Object.entries(impossible)) {
    const { history, committedLog } = play(calls, ['0', '1', '2'])
    t.equal(violatedBy(() => checkKeys(history, committedLog)), 'linearizability', name)
  }
})

t.test('rejects a call that returns a lower revision than an earlier call', async (t) => {
  const put: Call = { kind: 'put', called: 1, returned: 2, result: written(5, true) }
  const violation = (second: Call): string | null => violatedBy(() => play([put, second], []))
  t.equal(violation({ kind: 'read', called: 3, returned: 4, result: read(0, 4) }), 'stale read')
  t.equal(violation({ kind: 'put', called: 3, returned: 4, result: written(4, false) }), 'feed order',
    'rejects a later write with a lower revision')
  t.equal(violation({ kind: 'put', called: 1.5, returned: 4, result: written(4, false) }), null,
    'accepts concurrent writes in any order')
})

t.test('rejects an acknowledged write that is not in the feed at its revision', async (t) => {
  const put: Call = { kind: 'put', called: 1, returned: 2, result: written(1, true) }
  for (const feed of [[], ['other'], ['other', '0']]) {
    const { history, committedLog } = play([put], feed)
    t.equal(violatedBy(() => checkAcknowledged(history, committedLog)), 'acknowledged writes', `feed with ${feed.length} changes`)
  }
})

t.test('rejects a feed with a gap, a modified change or a repeated request', async (t) => {
  const committedLog = new CommittedLog()
  committedLog.addChange(1, '{"tags":["a"]}', 'a node')
  committedLog.addChange(1, '{"tags":["a"]}', 'another node')
  t.equal(violatedBy(() => committedLog.addChange(3, '{"tags":["c"]}', 'a node')), 'feed', 'rejects a gap')
  t.equal(violatedBy(() => committedLog.addChange(1, '{"tags":["b"]}', 'a node')), 'feed', 'rejects a modified change')
  t.equal(violatedBy(() => committedLog.addChange(2, '{"tags":["a"]}', 'a node')), 'idempotency', 'rejects a change that was applied twice')
})

interface ReceiptCase {
  /** The outcome that a client has seen. */
  knownOutcome: StoredOutcome | null
  /** Whether the database applies the write. If false, the database only advances its clock to `clock`. */
  applied: boolean
  feed: readonly string[]
  clock?: number
}

/** Checks one write with a receipt. Returns the name of the violated invariant, or null. */
async function receiptViolation ({ knownOutcome, applied, feed, clock = 11 }: ReceiptCase): Promise<string | null> {
  const history = new History()
  const committedLog = new CommittedLog()
  const operation = history.call('a', 'record', 'key', 0, 1)
  const receipt = { id: Buffer.alloc(10, 1), deadline: 10, keptUntil: 1e12, isDeduplicated: false, after: 0, clusterId: '' }
  const issued = history.addReceipt(operation, receipt)
  history.addAttempt(issued)
  history.addAttempt(issued)
  for (const [at, tag] of feed.entries()) committedLog.addChange(at + 1, `{"tags":["${tag.split('/')[0]}","${tag}"]}`, 'a node')
  const database = await Database.open(new MemoryStore())
  const then = [{ type: 'put' as const, tags: ['a', 'a/1.1'] }]
  if (applied) await database.apply([{ index: 1, term: 1, command: { kind: 'write', timestamp: 5, receipt, compare: [], then } }])
  else await database.apply([{ index: 1, term: 1, command: { kind: 'forget', timestamp: clock } }])
  try {
    issued.knownOutcome = knownOutcome
    await checkReceipts(history, committedLog, [database], readReceipt)
    return null
  } catch (error) {
    if (error instanceof Violation) return error.invariant
    throw error
  }
}

t.test('rejects a receipt whose outcome contradicts the feed', async (t) => {
  const rejected: StoredOutcome = { state: 'rejected', code: 'WRITE_EXPIRED', params: { deadline: '' } }
  const committed = (revision: number): StoredOutcome => ({ state: 'committed', revision })
  t.equal(await receiptViolation({ knownOutcome: committed(1), applied: true, feed: ['a/1.1'] }), null)
  t.equal(await receiptViolation({ knownOutcome: null, applied: true, feed: ['a/1.1'] }), null)
  t.equal(await receiptViolation({ knownOutcome: rejected, applied: false, feed: ['b/0'] }), null)
  const contradictions: Record<string, ReceiptCase> = {
    'rejected, but in the feed': { knownOutcome: rejected, applied: false, feed: ['a/1.1'] },
    'committed, but not in the feed': { knownOutcome: committed(1), applied: true, feed: [] },
    'committed at another revision': { knownOutcome: committed(2), applied: true, feed: ['a/1.1', 'b/0'] },
    'first rejected, then committed': { knownOutcome: rejected, applied: true, feed: ['a/1.1'] },
    'no outcome at the end': { knownOutcome: null, applied: false, feed: [], clock: 10 },
    'rejected, but another attempt is in the feed': { knownOutcome: rejected, applied: false, feed: ['b/0', 'a/1.2'] },
    'in the feed, but unknown to the database': { knownOutcome: null, applied: false, feed: ['a/1.1'] },
  }
  for (const [name, contradiction] of Object.entries(contradictions)) {
    t.equal(await receiptViolation(contradiction), 'receipts', name)
  }
})

t.test('rejects a receipt whose outcome changes', async (t) => {
  const history = new History()
  const receipt = { id: Buffer.alloc(10), deadline: 1, keptUntil: 2, isDeduplicated: false, after: 0, clusterId: '' }
  const issued = history.addReceipt(history.call('a', 'put', 'key', 0, 1), receipt)
  checkSameOutcome(issued, { state: 'committed', revision: 1 })
  checkSameOutcome(issued, { state: 'committed', revision: 1 })
  t.equal(violatedBy(() => checkSameOutcome(issued, { state: 'committed', revision: 2 })), 'receipts')
})
