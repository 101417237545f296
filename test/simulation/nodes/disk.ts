import {
  entryBytes, type Entry, type HardState, type LogStorage, type Snapshot,
} from '../../../plugins/raft/core/index.ts'
import type { PersistRequest } from '../../../plugins/raft/runtime/driver.ts'
import { Violation } from '../../support/consistency/violation.ts'
import { jitter, type Environment } from '../environment/environment.ts'
import { LogImage } from './log-image.ts'

interface PendingWrite {
  request: PersistRequest
  done: () => void
}

/** Callbacks from a disk to its node. */
export interface DiskOwner {
  /** The newest snapshot that the node can send. */
  snapshot (): Snapshot | undefined
  /** Log entries have been loaded into memory. */
  fetched (): void
  /** Replaces the state machine with a snapshot. */
  install (snapshot: Snapshot): Promise<void>
  /** Calls `then` when no entries are being applied. */
  whenApplied (then: () => Promise<void>): void | Promise<void>
}

/** Maximum duration of a sync after the last fault. Elections fail if a sync takes as long as an election timeout. */
const recoverySyncMicros = 6000

/** Number of fetched ranges to keep in memory. */
const fetchedRangesMax = 4

/**
 * A log on a simulated disk. It distinguishes written data from synced data. During a write, new requests wait, as in
 * the real log. The next write contains all of them: first the newest hard state, then the entries. After a crash, the
 * disk can contain any prefix of the current write.
 */
export class Disk implements LogStorage {
  /** All appended data. */
  readonly appended: LogImage
  /** The data that survives a power loss. */
  durable: LogImage
  stalledUntil = 0
  /** Multiplies the duration of each sync. Some disks are ten times slower. */
  readonly #slowness: number
  readonly #env: Environment
  readonly #owner: DiskOwner
  #queued: PendingWrite[] = []
  #writing: PendingWrite[] | null = null
  /** A hard state that was written without a sync. */
  #unsynced: HardState | null = null
  #fetched: { from: number, to: number }[] = []
  /** Counts crashes, to ignore callbacks from before a crash. */
  #crashes = 0

  constructor (env: Environment, owner: DiskOwner, image: LogImage) {
    this.#env = env
    this.#owner = owner
    this.#slowness = env.random.weighted([[3, 1], [1, 10]])
    if (this.#slowness > 1) env.counts.add('slow disks')
    this.durable = image
    this.appended = image.copy()
  }

  get isSlow (): boolean {
    return this.#slowness > 1
  }

  // The core calls the following methods.

  get firstIndex (): number {
    return this.#view.firstIndex
  }

  get lastIndex (): number {
    return this.#view.lastIndex
  }

  term (index: number): number {
    const term = this.#view.term(index)
    if (term === undefined) throw new RangeError(`the core requested the term of entry ${index}, which is not in the log`)
    this.#checkWritten(index)
    return term
  }

  entries (from: number, to: number, bytesMax: number): Entry[] | undefined {
    if (from < this.firstIndex || to > this.lastIndex + 1 || from > to) {
      throw new RangeError(`the core requested entries ${from} to ${to} of a log from ${this.firstIndex} to ${this.lastIndex}`)
    }
    this.#checkWritten(to - 1)
    const found: Entry[] = []
    let bytes = 0
    for (let index = from; index < to; index++) {
      const entry = this.#view.entry(index)!
      bytes += entryBytes(entry)
      if (bytes > bytesMax && found.length > 0) break
      found.push(entry)
    }
    const end = from + found.length
    const oldest = this.lastIndex - this.#env.plan.memoryEntries
    if (from > oldest || this.#fetched.some((range) => range.from <= from && range.to >= end)) return found
    this.#fetch(from, end)
    return undefined
  }

  /** Throws if an entry up to `index` is not durable yet. The core must read such entries from memory. */
  #checkWritten (index: number): void {
    for (const { request: { entries: [first] } } of [...this.#writing ?? [], ...this.#queued]) {
      if (first === undefined || first.index > index) continue
      throw new Violation('durable log reads', `the core reads entry ${first.index} from the disk before it is durable`)
    }
  }

  snapshot (): Snapshot | undefined {
    return this.#owner.snapshot()
  }

  get #view (): LogImage {
    return this.#env.plan.readsUnsynced ? this.appended : this.durable
  }

  #fetch (from: number, to: number): void {
    this.#env.counts.add('log fetches')
    const crashes = this.#crashes
    this.#env.events.after(jitter(this.#env, 500), () => {
      if (crashes !== this.#crashes) return
      this.#fetched = [...this.#fetched.slice(1 - fetchedRangesMax), { from, to }]
      this.#owner.fetched()
    })
  }

  // The driver calls the following methods.

  append (request: PersistRequest, done: () => void): void {
    const { hardState, snapshot, entries } = request
    if (hardState !== null) this.appended.hardState = hardState
    if (snapshot !== null) this.appended.reset(snapshot)
    this.#countReplaced(entries)
    this.appended.write(entries)
    this.#queued.push({ request, done })
    if (this.#writing === null) this.#startWrite()
  }

  #countReplaced ([first]: readonly Entry[]): void {
    if (first === undefined || first.index > this.appended.lastIndex) return
    const { counts } = this.#env
    counts.add('entries replaced')
    if (this.#writing?.some(({ request: { entries } }) => (entries.at(-1)?.index ?? 0) >= first.index) === true) {
      counts.add('entries replaced in a write')
    }
  }

  /** Delays the next write by this time. */
  stall (micros: number): void {
    this.stalledUntil = this.#env.events.now + micros
  }

  /** Removes entries up to the index. Returns true if the log became shorter. */
  compact (index: number): boolean {
    // Keep all entries that are not durable yet.
    const upTo = Math.min(index, this.durable.lastIndex)
    if (upTo <= this.durable.before.index || this.durable.term(upTo) !== this.appended.term(upTo)) return false
    this.durable.compact(upTo)
    this.appended.compact(upTo)
    return true
  }

  /** Starts the next write: either one snapshot, or all queued requests before the next snapshot. */
  #startWrite (): void {
    const snapshotAt = this.#queued.findIndex(({ request }) => request.snapshot !== null)
    const count = snapshotAt === -1 ? this.#queued.length : Math.max(snapshotAt, 1)
    const writing = this.#queued.splice(0, count)
    this.#writing = writing
    const { events, plan, faultsEnded } = this.#env
    const syncMicros = faultsEnded ? Math.min(plan.syncMicros, recoverySyncMicros) : plan.syncMicros * this.#slowness
    const crashes = this.#crashes
    const stalled = Math.max(0, this.stalledUntil - events.now)
    events.after(stalled + jitter(this.#env, syncMicros), () => {
      if (crashes !== this.#crashes) return
      if (writing[0]!.request.snapshot === null) return this.#completeWrite(writing)
      return this.#owner.whenApplied(async () => {
        if (crashes !== this.#crashes) return
        await this.#owner.install(writing[0]!.request.snapshot!)
        this.#completeWrite(writing)
      })
    })
  }

  #completeWrite (writing: PendingWrite[]): void {
    const skipsSync = this.#env.plan.unsyncedCommits &&
      writing.every(({ request }) => !request.mustSync && request.snapshot === null)
    if (skipsSync) this.#unsynced = newestHardState(writing) ?? this.#unsynced
    else for (const persist of this.#records(writing)) persist()
    this.#writing = null
    for (const { done } of writing) done()
    if (this.#writing === null && this.#queued.length > 0) this.#startWrite()
  }

  /** Returns one function for each record of the write, in order. Each function makes its record durable. */
  #records (writing: PendingWrite[]): (() => void)[] {
    const records: (() => void)[] = []
    const hardState = newestHardState(writing) ?? this.#unsynced
    if (hardState !== null) records.push(() => { this.durable.hardState = hardState; this.#unsynced = null })
    for (const { request: { snapshot, entries } } of writing) {
      if (snapshot !== null) records.push(() => { this.durable.reset(snapshot) })
      for (const entry of entries) records.push(() => { this.durable.write([entry]) })
    }
    return records
  }

  /**
   * Simulates a crash. Keeps a random part of the current write and restores the log from the durable data. If the
   * write replaced the log with a snapshot, returns this snapshot. The caller must then install the snapshot in the
   * state machine.
   */
  crash (): Snapshot | null {
    const { random, counts } = this.#env
    this.#crashes++
    if (this.#unsynced !== null && random.chance(0.5)) this.durable.hardState = this.#unsynced
    this.#unsynced = null
    const writing = this.#writing ?? []
    const { before } = this.durable
    const records = this.#records(writing)
    const kept = random.between(0, records.length)
    for (const persist of records.slice(0, kept)) persist()
    if (kept < records.length || this.#queued.length > 0) counts.add('lost unsynced writes')
    if (kept > 0 && kept < records.length) counts.add('torn writes')
    this.#queued = []
    this.#writing = null
    this.#fetched = []
    this.stalledUntil = 0
    const { hardState, lastIndex } = this.durable
    // A torn write may have lost entries that the commit index covers.
    const commit = Math.max(this.durable.before.index, Math.min(hardState.commit, lastIndex))
    this.durable.hardState = { ...hardState, commit }
    this.#restore()
    return this.durable.before === before ? null : writing[0]?.request.snapshot ?? null
  }

  #restore (): void {
    const { hardState, before } = this.durable
    this.appended.hardState = hardState
    this.appended.reset(before)
    for (let index = before.index + 1; index <= this.durable.lastIndex; index++) {
      this.appended.write([this.durable.entry(index)!])
    }
  }
}

function newestHardState (writing: PendingWrite[]): HardState | null {
  return writing.findLast(({ request }) => request.hardState !== null)?.request.hardState ?? null
}
