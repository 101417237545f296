import { dataOf, headOf, type Change } from '../../../../storage/rows/change.ts'
import type { Reading } from './reading.ts'
import type { Report } from './reports.ts'

/** The changes after `since`, up to `until`. */
export interface Range {
  since: number
  until: number
}

/** A larger write counts as unknown. */
const changesMax = 20_000
const pageChanges = 1000

/**
 * Relates one write to the writes around it, for all consumers that read the same data. A consumer applies or rejects
 * states, and a state can contain several new writes. Each method reads the history only if its answer needs it.
 */
export class WriteEffect {
  readonly #reading: Reading
  readonly #write: Range
  readonly #readNextChange: () => Promise<number>
  /** The results of `#countReplacedAfter`. */
  readonly #replacedCounts = new Map<number, Promise<number | null>>()
  #keys: Promise<Set<string> | null> | undefined
  #nextChange: Promise<number> | undefined
  #intactSince: Promise<number | null> | undefined

  /** @param readNextChange returns the first revision after the write that can concern the consumers */
  constructor (reading: Reading, write: Range, readNextChange: () => Promise<number>) {
    this.#reading = reading
    this.#write = write
    this.#readNextChange = readNextChange
  }

  /** Returns true if a rejected state differs from the last applied state only by this write. */
  async isCauseFor ({ revision, rejected, firstRejected }: Report): Promise<boolean> {
    const { since, until } = this.#write
    const candidates = [firstRejected, rejected?.revision].filter((each) => each !== undefined && each > since)
    const first = candidates[0]
    if (first === undefined || (first > until && first >= await this.#findNextChange())) return false
    if (!this.#replacedCounts.has(revision)) this.#replacedCounts.set(revision, this.#countReplacedAfter(revision))
    const replaced = await this.#replacedCounts.get(revision)!
    // A rejection that has started earlier keeps its cause, unless the write has replaced the rejected values.
    const hasStartedEarlier = firstRejected !== undefined && firstRejected <= since
    return replaced !== null && (replaced > 0 || !hasStartedEarlier)
  }

  /**
   * For a consumer that has passed the write: `kept` if it has the values of the write, `replaced` if the cluster has
   * other values by now, and `restored` if the values were replaced and have returned after its revision.
   */
  async fateAt (revision: number): Promise<'kept' | 'replaced' | 'restored'> {
    if (revision <= this.#write.until || revision < await this.#findNextChange()) return 'kept'
    const intactSince = await (this.#intactSince ??= this.#findIntactSince())
    if (intactSince === null) return 'replaced'
    return revision >= intactSince ? 'kept' : 'restored'
  }

  #findNextChange (): Promise<number> {
    return (this.#nextChange ??= this.#readNextChange())
  }

  /** Returns the number of changes between a revision and the write, or null if it does not replace them all. */
  async #countReplacedAfter (revision: number): Promise<number | null> {
    let count = 0
    for await (const change of this.#reading.changes(revision, this.#write.since, pageChanges)) {
      const keys = await (this.#keys ??= this.#readKeys())
      if (change === null || keys === null || !keys.has(placeOf(change)) || ++count > changesMax) return null
    }
    return count
  }

  async #readKeys (): Promise<Set<string> | null> {
    const keys = new Set<string>()
    for await (const change of this.#ownChanges()) {
      if (change === null) return null
      keys.add(placeOf(change))
    }
    return keys
  }

  /** Returns the revision since which all keys of the write have its values. Null if one differs, or is unknown. */
  async #findIntactSince (): Promise<number | null> {
    const { since, until } = this.#write
    let newest = until
    for await (const change of this.#ownChanges()) {
      if (change === null) return await this.#reading.isSharingIntact(since, until, changesMax) ? until : null
      const { collection, key, type } = headOf(change.text)
      if (key === undefined) continue
      const value = await this.#reading.value(collection!, key)
      if (value !== null && value.revision > since && value.revision <= until) continue
      const isSame = type === 'delete' ? value === null : value?.data.equals(dataOf(change.text)!) === true
      if (!isSame) return null
      newest = Math.max(newest, value?.revision ?? 0)
    }
    return newest
  }

  async * #ownChanges (): AsyncGenerator<Change | null> {
    let count = 0
    for await (const change of this.#reading.changes(this.#write.since, this.#write.until, pageChanges)) {
      if (++count > changesMax) return yield null
      yield change
    }
  }
}

function placeOf ({ text }: Change): string {
  const { collection, key } = headOf(text)
  return JSON.stringify([collection, key])
}
