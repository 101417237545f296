import { bufferOverheadBytes, ownBytes } from '../../../lib/own-memory.ts'
import { makeDirectory } from '../../../lib/disk/directory.ts'
import { LogError } from './errors.ts'
import { requestBytesMax } from './format.ts'
import { GroupCommit } from './group-commit.ts'
import { recover } from './open-segments.ts'
import { Segments } from './segment.ts'
import { SegmentAllocator } from './segment-allocator.ts'
import { SegmentRemover } from './segment-remover.ts'
import type { AppendRequest, HardState, LogEntry, LogOptions, Position } from './types.ts'

const cacheBytesDefault = 16 * 1024 * 1024
const segmentBytesMin = 1024
const segmentBytesMax = 1024 * 1024 * 1024

/** Limit for one append. With this limit, a request fits into one segment, which has 32-bit offsets. */
const appendBytesMax = 1024 * 1024 * 1024

/** Approximate memory use of an entry in addition to its data. */
const entryOverheadBytes = 64 + bufferOverheadBytes

/**
 * The Raft log: entries and hard state in segment files. New entries are visible immediately in `lastIndex`, `termOf`
 * and `entries`. They are durable when the append resolves. docs/internals/log.md describes the file format and
 * recovery.
 */
export class WriteAheadLog {
  readonly #segments: Segments
  readonly #recent: RecentEntries
  readonly #allocator: SegmentAllocator
  readonly #remover: SegmentRemover
  readonly #commit: GroupCommit
  #compacted: Position
  #lastIndex: number
  #hardState: HardState
  /**
   * True if the commit index on the disk is outside the range of the log. The next append writes the corrected index.
   */
  #isHardStateOutdated: boolean
  /** Incremented when entries are removed or replaced, so that active reads detect the change. */
  #removals = 0
  #resetting: Promise<unknown> = Promise.resolve()
  #closed = false

  private constructor (segments: Segments, allocator: SegmentAllocator, options: Required<LogOptions>) {
    const { onEvent, cacheBytes } = options
    this.#segments = segments
    this.#allocator = allocator
    this.#remover = new SegmentRemover(onEvent)
    this.#compacted = segments.oldest.header.previousEntry
    this.#lastIndex = segments.lastIndex
    this.#hardState = this.#storedHardState()
    this.#isHardStateOutdated = this.#hardState.commit !== segments.hardState.commit
    this.#recent = new RecentEntries(cacheBytes, segments.lastIndex + 1)
    this.#commit = new GroupCommit(segments, allocator, {
      onEvent,
      onDurable: () => { this.#recent.evict(this.durableIndex) },
      onReset: (removed) => { void this.#remover.remove(removed) },
      onRejected: () => { this.#revertToStored() },
    })
  }

  /**
   * Opens the log, or creates an empty one. Reads all segments synchronously, and removes a torn write at the end
   * (event `tail-truncated`). Rejects with LOG_DAMAGED, LOG_FORMAT_NEWER, LOG_FULL, or a system error for the
   * directory.
   */
  static async open (options: LogOptions): Promise<WriteAheadLog> {
    const { directory, segmentBytes, cacheBytes = cacheBytesDefault, onEvent = () => {} } = options
    if (!(segmentBytes >= segmentBytesMin && segmentBytes <= segmentBytesMax)) {
      throw new RangeError(`segmentBytes must be from ${segmentBytesMin} to ${segmentBytesMax}`)
    }
    await makeDirectory(directory)
    const recovered = await recover(directory, onEvent)
    const allocator = new SegmentAllocator(directory, Math.ceil(segmentBytes / 512) * 512, onEvent)
    const segments = recovered ?? new Segments(await allocator.create({
      sequence: 1,
      previousEnd: 0,
      previousEntry: { index: 0, term: 0 },
      hardState: { term: 0, vote: null, commit: 0 },
      startsLog: true,
    }, 0))
    return new WriteAheadLog(segments, allocator, { directory, segmentBytes, cacheBytes, onEvent })
  }

  /** The index of the oldest entry, or `lastIndex + 1` if the log is empty. */
  get firstIndex (): number {
    return this.#compacted.index + 1
  }

  get lastIndex (): number {
    return this.#lastIndex
  }

  /** Index and term of the entry before `firstIndex`. */
  get compacted (): Position {
    return this.#compacted
  }

  /**
   * The hard state of the last append. When the log is opened, the commit index is limited to the range of the log. The
   * stored commit index can be too high after a torn write that removed committed entries. It can be too low after a
   * compaction, which removes only committed entries.
   */
  get hardState (): HardState {
    return this.#hardState
  }

  /** All entries up to this index are durable. Decreases when entries are replaced. */
  get durableIndex (): number {
    return this.#commit.durableIndex
  }

  /** The size of all records and segment headers on the disk. */
  get bytes (): number {
    return this.#segments.all().reduce((bytes, { end }) => bytes + end, 0)
  }

  /** Returns the term of an entry or of the `compacted` position; undefined for any other index. */
  termOf (index: number): number | undefined {
    if (index === this.#compacted.index) return this.#compacted.term
    if (index < this.#compacted.index || index > this.#lastIndex) return undefined
    return this.#recent.get(index)?.term ?? this.#segments.find(index)?.entries.termOf(index)
  }

  /** Returns the entry if it is in memory. */
  recent (index: number): LogEntry | undefined {
    return this.#recent.get(index)
  }

  /**
   * Returns entries from `from` up to `to` (exclusive), up to `bytesMax` of data, but always at least one entry.
   * Returns fewer entries if some are replaced or compacted during the read. Rejects with LOG_COMPACTED if `from` was
   * compacted, and with LOG_DAMAGED if the disk returns wrong data.
   */
  async entries (from: number, to: number, bytesMax: number): Promise<LogEntry[]> {
    if (from < this.firstIndex) {
      throw new LogError('LOG_COMPACTED', `entry ${from} was removed from the Raft log. The first entry is ${this.firstIndex}.`)
    }
    if (from > to || to > this.#lastIndex + 1) {
      throw new RangeError(`invalid range ${from} to ${to}: the last entry is ${this.#lastIndex}`)
    }
    const entries: LogEntry[] = []
    const removals = this.#removals
    let remainingBytes = bytesMax
    for (let next = from; next < to && removals === this.#removals; next = from + entries.length) {
      const recent = this.#recent.get(next)
      const chunk = recent === undefined ? await this.#read(next, to, remainingBytes) : [recent]
      for (const entry of chunk) {
        remainingBytes -= entry.data.length
        if (remainingBytes < 0 && entries.length > 0) return entries
        entries.push(entry)
      }
    }
    return entries
  }

  /**
   * Appends entries and the hard state. Resolves when they are durable. An existing entry with the same index is
   * replaced together with all later ones.
   *
   * Rejects with LOG_GAP, LOG_COMPACTED, a RangeError or a TypeError if the request is invalid. The log is then
   * unchanged. Rejects with LOG_FULL or LOG_NO_SEGMENT if a new segment cannot be created: all queued appends are
   * reverted and can be retried. Rejects with LOG_FAILED after a write error: the log is unusable until it is opened
   * again.
   */
  async append (request: AppendRequest): Promise<void> {
    this.#assertUsable()
    checkRequest(request, this.#compacted.index, this.#lastIndex)
    const { entries } = request
    const hardState = request.hardState ?? (this.#isHardStateOutdated ? this.#hardState : undefined)
    const first = entries[0]
    if (first !== undefined && first.index <= this.#lastIndex) {
      this.#recent.truncate(first.index)
      this.#removals++
    }
    for (const entry of entries) this.#recent.add(entry)
    if (first !== undefined) this.#lastIndex = first.index + entries.length - 1
    if (hardState === undefined) return await this.#commit.append(request)
    this.#hardState = hardState
    this.#isHardStateOutdated = false
    await this.#commit.append({ hardState, entries })
  }

  /**
   * Removes the segments that contain only durable entries up to `index`. A segment that also contains later entries is
   * kept with all its entries. If a file cannot be deleted, the log reports an event, and a later call of `compact`
   * tries again.
   */
  async compact (index: number): Promise<void> {
    await this.#resetting
    this.#assertUsable()
    const removed = this.#segments.compact(Math.min(index, this.durableIndex))
    if (removed.length === 0) return
    this.#compacted = this.#segments.oldest.header.previousEntry
    this.#removals++
    await this.#remover.remove(removed)
  }

  /**
   * Removes all entries and continues the log after this position, which a snapshot covers. Keeps the hard state.
   * Resolves when the change is durable. Rejects like `append`.
   */
  async reset (index: number, term: number): Promise<void> {
    this.#assertUsable()
    this.#recent.reset(index + 1)
    this.#compacted = { index, term }
    this.#lastIndex = index
    this.#removals++
    const done = this.#commit.reset(this.#compacted)
    this.#resetting = done.catch(() => {})
    await done
  }

  /** Waits for queued appends, then closes the files. Later calls reject with LOG_CLOSED. */
  async close (): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    if (this.#commit.failure === undefined) await this.#commit.append({ entries: [] }).catch(() => {})
    await this.#allocator.close()
    await this.#remover.close()
    for (const segment of this.#segments.all()) segment.close()
  }

  #read (from: number, to: number, bytesMax: number): Promise<LogEntry[]> {
    const segment = this.#segments.find(from)
    if (segment === undefined) throw new Error(`entry ${from} is neither in memory nor in a segment`)
    // Read only entries that are no longer in memory. The segment may contain older versions of the entries in memory.
    return segment.read(from, Math.min(to, this.#recent.firstIndex), bytesMax)
  }

  #assertUsable (): void {
    if (this.#closed) throw new LogError('LOG_CLOSED', 'the Raft log is closed')
    if (this.#commit.failure !== undefined) throw this.#commit.failure
  }

  /** Reverts queued changes that were not written. */
  #revertToStored (): void {
    this.#compacted = this.#segments.oldest.header.previousEntry
    this.#lastIndex = this.#segments.lastIndex
    this.#hardState = this.#storedHardState()
    this.#isHardStateOutdated = this.#hardState.commit !== this.#segments.hardState.commit
    this.#recent.reset(this.#lastIndex + 1)
    this.#removals++
  }

  #storedHardState (): HardState {
    const { hardState, lastIndex } = this.#segments
    const commit = Math.max(this.#compacted.index, Math.min(hardState.commit, lastIndex))
    return { ...hardState, commit }
  }
}

/**
 * Keeps the newest entries in memory: all entries that are not durable yet, and older ones up to `bytesMax`. The
 * entries in memory are consecutive and end with the last entry of the log.
 */
class RecentEntries {
  readonly #bytesMax: number
  #entries: (LogEntry | undefined)[] = []
  /**
   * Number of empty slots at the start of the array. Many slots are removed at once, because each removal moves all
   * other elements.
   */
  #evicted = 0
  #bytes = 0
  #firstIndex: number

  constructor (bytesMax: number, nextIndex: number) {
    this.#bytesMax = bytesMax
    this.#firstIndex = nextIndex
  }

  /** The index of the oldest entry in memory, or of the next entry if there is none. */
  get firstIndex (): number {
    return this.#firstIndex
  }

  get (index: number): LogEntry | undefined {
    return index < this.#firstIndex ? undefined : this.#entries[index - this.#firstIndex + this.#evicted]
  }

  add (entry: LogEntry): void {
    this.#entries.push({ ...entry, data: ownBytes(entry.data) })
    this.#bytes += entry.data.length + entryOverheadBytes
  }

  /** Removes the entry and all later ones. */
  truncate (index: number): void {
    if (index <= this.#firstIndex) return this.reset(index)
    const length = index - this.#firstIndex + this.#evicted
    for (let i = length; i < this.#entries.length; i++) this.#subtract(this.#entries[i])
    this.#entries.length = length
  }

  reset (nextIndex: number): void {
    this.#entries = []
    this.#evicted = 0
    this.#bytes = 0
    this.#firstIndex = nextIndex
  }

  /** Removes the oldest entries until the others fit into `bytesMax`. Keeps all entries after `durableIndex`. */
  evict (durableIndex: number): void {
    while (this.#bytes > this.#bytesMax && this.#firstIndex <= durableIndex) {
      this.#subtract(this.#entries[this.#evicted])
      this.#entries[this.#evicted] = undefined
      this.#evicted++
      this.#firstIndex++
    }
    if (this.#evicted > 1024 && this.#evicted * 2 > this.#entries.length) {
      this.#entries.splice(0, this.#evicted)
      this.#evicted = 0
    }
  }

  #subtract (entry: LogEntry | undefined): void {
    if (entry !== undefined) this.#bytes -= entry.data.length + entryOverheadBytes
  }
}

/** Throws if the request cannot be appended to a log with entries from `compacted + 1` to `last`. */
function checkRequest ({ hardState, entries }: AppendRequest, compacted: number, last: number): void {
  if (hardState !== undefined) {
    const { term, vote, commit } = hardState
    if (!isCount(term) || !isCount(commit)) throw new RangeError('term and commit of a hard state must be non-negative integers')
    if (vote !== null && !/^[0-9a-f]{16}$/.test(vote)) throw new TypeError('the vote must be a node id of 16 hex digits')
  }
  const first = entries[0]
  if (first === undefined) return
  if (first.index <= compacted) {
    throw new LogError('LOG_COMPACTED', `cannot replace entry ${first.index}. The log starts after entry ${compacted}.`)
  }
  if (first.index > last + 1) throw new LogError('LOG_GAP', `entry ${first.index} does not follow entry ${last}`)
  let next = first.index
  for (const { index, term, type } of entries) {
    if (index !== next) throw new LogError('LOG_GAP', `entry ${index} does not follow entry ${next - 1}`)
    if (!isCount(term) || !isCount(index)) throw new RangeError('term and index of an entry must be non-negative integers')
    if (!isCount(type) || type > 255) throw new RangeError('the type of an entry must be from 0 to 255')
    next++
  }
  if (requestBytesMax(entries) > appendBytesMax) throw new RangeError('the entries of one append must be smaller than 1 GiB')
}

function isCount (value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0
}
