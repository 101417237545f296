import t from 'tap'
import { entryBytes, entryTypes } from '../../../plugins/raft/core/index.ts'
import type { Entry, EntryId, Snapshot } from '../../../plugins/raft/core/index.ts'
import { emptyConfiguration } from '../../../plugins/raft/core/configuration.ts'
import { RaftLog } from '../../../plugins/raft/core/log.ts'
import fc, { holds } from '../../support/fast-check.ts'
import { MemoryLog } from '../support/memory-log.ts'

/**
 * A disk write in progress. When the write completes, the test passes these values to `stableTo` and `stableSnapshot`.
 */
interface Write { entries: readonly Entry[], snapshot: Snapshot | null, term: number, last: EntryId | null }

function entry (index: number, term: number, size = 0): Entry {
  return { index, term, type: entryTypes.command, data: Buffer.alloc(size) }
}

function show (entries: readonly Entry[]): string {
  return entries.map(({ index, term }) => `${index}.${term}`).join(' ')
}

/**
 * The log under test, and an array as its model. The test appends the same entries to the log and the array. The
 * entries come from successive leaders, as on a follower.
 */
class ModeledLog {
  readonly disk = new MemoryLog()
  readonly log = new RaftLog(this.disk, 0, Infinity)
  before: EntryId = { index: 0, term: 0 }
  entries: Entry[] = []
  term = 1
  committed = 0
  applied = 0
  writes: Write[] = []

  get last (): number {
    return this.before.index + this.entries.length
  }

  at (index: number): number | undefined {
    return index === this.before.index ? this.before.term : this.entries[index - this.before.index - 1]?.term
  }

  /** Starts a disk write, as `Core.ready` does. */
  ready (): void {
    const { log } = this
    this.writes.push({
      entries: log.newUnstable, snapshot: log.newSnapshot, term: this.term, last: log.hasUnstable ? log.lastId : null,
    })
    log.acceptUnstable()
  }

  write (): void {
    const write = this.writes.shift()
    if (write === undefined) return
    const { entries, snapshot, term, last } = write
    if (snapshot !== null) this.disk.applySnapshot(snapshot)
    this.disk.append(entries)
    if (last !== null && term === this.term) this.log.stableTo(last)
    if (snapshot !== null) {
      this.log.stableSnapshot(snapshot.index)
      this.log.appliedTo(snapshot.index, 0)
      this.applied = Math.max(this.applied, snapshot.index)
    }
  }

  /** @throws Error when log and model differ */
  check (): void {
    const { log } = this
    const fail = (message: string): never => { throw new Error(message) }
    if (log.lastIndex !== this.last) fail(`the log ends at ${log.lastIndex}, expected ${this.last}`)
    if (log.lastId.term !== this.at(this.last)) fail('wrong last term')
    if (log.committed !== this.committed) fail(`committed ${log.committed}, expected ${this.committed}`)
    for (let index = this.before.index; index <= this.last + 3; index++) {
      if (log.term(index) !== this.at(index)) fail(`term at ${index} is ${log.term(index)}, expected ${this.at(index)}`)
    }
    for (let from = this.before.index + 1; from <= this.last + 1; from++) {
      const found = show(log.entriesFrom(from, Infinity)!)
      const expected = show(this.entries.slice(from - this.before.index - 1))
      if (found !== expected) fail(`from ${from}: ${found}, expected ${expected}`)
    }
  }
}

const nat = fc.nat({ max: 6 })
const action = fc.oneof(
  { weight: 6, arbitrary: fc.record({ do: fc.constant('append' as const), back: nat, entries: nat, newTerm: fc.boolean() }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('append after a missing entry' as const), at: nat, entries: nat }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('duplicate append' as const), back: nat, entries: nat }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('append after a conflicting entry' as const), at: nat }) },
  { weight: 4, arbitrary: fc.record({ do: fc.constantFrom('ready' as const, 'write' as const) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('commit' as const), by: nat }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('apply' as const), bytes: fc.nat({ max: 40 }) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('restore' as const), ahead: nat }) }
)

t.test('behaves like a plain array for all sequences of appends, writes and snapshots', async (t) => {
  await holds(t, fc.property(fc.array(action, { maxLength: 80 }), (actions) => {
    const model = new ModeledLog()
    const { log } = model
    for (const step of actions) {
      if (step.do === 'append') {
        if (step.newTerm) model.term++
        // Appends at any position after the committed entries. Existing entries are replaced if their term differs. A
        // leader never replaces the entries before its own first entry (Log Matching, Raft paper, section 5.3).
        const first = model.entries.find(({ term }) => term === model.term)?.index ?? 0
        const previous = Math.max(model.committed, first - 1, model.last - step.back)
        const entries = Array.from({ length: step.entries }, (_, at) => entry(previous + 1 + at, model.term))
        const conflict = entries.find(({ index, term }) => model.at(index) !== term)
        const found = log.appendAfter({ index: previous, term: model.at(previous)! }, entries)
        if (found !== (conflict?.index ?? 0)) throw new Error(`conflict at ${found}, expected ${conflict?.index}`)
        if (conflict !== undefined) {
          const keep = conflict.index - 1 - model.before.index
          model.entries = [...model.entries.slice(0, keep), ...entries.filter(({ index }) => index >= conflict.index)]
        }
      } else if (step.do === 'append after a missing entry') {
        // The log lacks the entry before the new entries, because that entry was replaced or never arrived.
        model.term++
        const index = model.last + step.at
        const previous = { index, term: model.term - 1 }
        if (model.at(index) === previous.term) continue
        const entries = Array.from({ length: step.entries }, (_, at) => entry(index + 1 + at, model.term))
        if (log.appendAfter(previous, entries) !== null) throw new Error('accepted an append after a missing entry')
      } else if (step.do === 'duplicate append') {
        const previous = Math.max(model.before.index, model.last - step.back)
        const at = previous - model.before.index
        const entries = model.entries.slice(at, at + step.entries)
        if (log.appendAfter({ index: previous, term: model.at(previous)! }, entries) !== 0) throw new Error('replaced matching entries')
      } else if (step.do === 'append after a conflicting entry') {
        const found = log.appendAfter({ index: model.last - step.at, term: 999 }, [])
        if (found !== null) throw new Error('accepted an append after a conflicting entry')
      } else if (step.do === 'ready') model.ready()
      else if (step.do === 'write') model.write()
      else if (step.do === 'commit') {
        model.committed = Math.min(model.last, model.committed + step.by)
        log.commitTo(model.committed)
      } else if (step.do === 'apply') {
        const entries = log.committedToApply(false)
        log.acceptApplying(entries, false)
        const expected = model.entries.slice(model.applied - model.before.index).slice(0, entries.length)
        if (!log.restoring && show(entries) !== show(expected)) throw new Error(`applies ${show(entries)}`)
        for (const { index, term } of entries) {
          if (index > model.disk.lastIndex || model.disk.term(index) !== term) throw new Error(`entry ${index} is not durable`)
        }
        if (entries.length > 0) {
          model.applied = entries.at(-1)!.index
          log.appliedTo(model.applied, 0)
        }
      } else if (step.do === 'restore') {
        const index = Math.max(model.last, model.committed) + 1 + step.ahead
        const snapshot = { index, term: model.term, configuration: emptyConfiguration }
        log.restore(snapshot)
        model.before = { index, term: model.term }
        model.entries = []
        model.committed = index
      }
      model.check()
    }
    // After all writes complete, every entry is durable and can be applied.
    model.ready()
    while (model.writes.length > 0) model.write()
    model.check()
    if (log.hasUnstable || log.restoring) throw new Error('some entries never became durable')
    if (show(model.disk.all) !== show(model.entries)) throw new Error(`the disk contains ${show(model.disk.all)}`)
    const rest = log.committedToApply(false)
    if (model.applied + rest.length !== model.committed) throw new Error('some committed entries cannot be applied')
  }), { numRuns: 400 })
})

t.test('returns at least one entry and respects the size limit for further entries', async (t) => {
  const sizes = fc.array(fc.nat({ max: 200 }), { minLength: 1, maxLength: 12 })
  await holds(t, fc.property(sizes, fc.nat(), fc.nat(), fc.nat({ max: 1500 }), (all, stable, start, bytesMax) => {
    const entries = all.map((size, at) => entry(at + 1, 1, size))
    const disk = new MemoryLog()
    const log = new RaftLog(disk, 0, Infinity)
    log.append(entries)
    const durable = entries.slice(0, stable % (entries.length + 1))
    disk.append(durable)
    log.acceptUnstable()
    if (durable.length > 0) log.stableTo(durable.at(-1)!)
    const from = 1 + start % entries.length
    let bytes = 0
    const fit = entries.slice(from - 1).filter((one, at) => (bytes += entryBytes(one)) <= bytesMax || at === 0)
    const found = log.entriesFrom(from, bytesMax)!
    if (show(found) !== show(fit)) throw new Error(`${show(found)}, expected ${show(fit)}`)
  }), { numRuns: 500 })
})

t.test('finds the newest entry whose term is not higher than the given term', async (t) => {
  const terms = fc.array(fc.integer({ min: 1, max: 5 }), { maxLength: 12 }).map((list) => list.sort())
  await holds(t, fc.property(terms, fc.nat({ max: 14 }), fc.integer({ min: 0, max: 6 }), (list, from, term) => {
    const disk = new MemoryLog()
    disk.append(list.map((own, at) => entry(at + 1, own)))
    const log = new RaftLog(disk, 0, Infinity)
    const index = Math.min(from, list.length)
    const expected = list.slice(0, index).findLastIndex((own) => own <= term) + 1
    const found = log.lastPossibleMatch(index, term)
    if (found.index !== expected) throw new Error(`${found.index}, expected ${expected}`)
  }))
})

t.test('limits the total size of the entries that are being applied', async (t) => {
  const sizes = fc.array(fc.nat({ max: 100 }), { minLength: 1, maxLength: 20 })
  const limit = fc.integer({ min: 1, max: 300 })
  await holds(t, fc.property(sizes, limit, fc.array(fc.boolean()), (all, bytesMax, applies) => {
    const entries = all.map((size, at) => entry(at + 1, 1, size))
    const disk = new MemoryLog()
    disk.append(entries)
    const log = new RaftLog(disk, 0, bytesMax)
    log.commitTo(entries.length)
    const inProgress: Entry[][] = []
    const found: Entry[] = []
    for (const apply of [...applies, ...Array.from({ length: 100 }, (_, at) => at % 2 === 0)]) {
      if (apply) {
        const done = inProgress.shift()
        if (done !== undefined) log.appliedTo(done.at(-1)!.index, done.reduce((sum, one) => sum + entryBytes(one), 0))
      } else {
        const next = log.committedToApply(false)
        log.acceptApplying(next, false)
        found.push(...next)
        if (next.length > 0) inProgress.push([...next])
        const bytes = inProgress.flat().reduce((sum, one) => sum + entryBytes(one), 0)
        if (bytes > bytesMax && inProgress.flat().length > 1 && inProgress[0]!.length > 1) throw new Error(`${bytes} bytes are being applied`)
      }
    }
    if (show(found) !== show(entries)) throw new Error(`applied ${show(found)}`)
  }), { numRuns: 300 })
})
