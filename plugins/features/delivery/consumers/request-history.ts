import type { RequestCounts } from '../../../../model/requests.ts'
import { Differences, Window, type Served } from '../../../../model/traffic/counts.ts'

/** `Served` as nodes exchange it. The names of its fields would double the size of an answer. */
export type PackedServed = [past: Packed, pastMs: number, counters?: Packed]

type Packed = [total: number, failed: number, refused: number, slow: number]

const pastMs = 15 * 60_000

/** A process no longer counts its requests after this time without counters and without a trial. */
const gapMs = 60_000

/** The counters of one process. Only the node that gets its reports has them, in memory. */
export class RequestHistory {
  readonly #past = new Window(pastMs)
  readonly #differences = new Differences()
  #counters: RequestCounts | undefined
  /** The last report with counters, and the last one with counters or a trial. */
  #countedAt = 0
  #aliveAt = 0
  #hadTrial = false

  /** Returns false if the history is of no further use. */
  add (counters: RequestCounts | undefined, at: number, hasTrial: boolean): boolean {
    this.#counters = counters
    this.#hadTrial ||= hasTrial
    if (counters !== undefined || hasTrial) this.#aliveAt = at
    if (counters === undefined) return at < this.#aliveAt + gapMs
    const period = this.#differences.next(counters, at - this.#countedAt)
    // The requests during a trial are no reference, or a bad change would excuse its repetition.
    if (!this.#hadTrial) this.#past.add(period)
    this.#countedAt = at
    this.#hadTrial = hasTrial
    return true
  }

  pack (): PackedServed {
    const past = this.#past.sum
    const packed: PackedServed = [pack(past), Math.round(past.ms)]
    if (this.#counters !== undefined) packed.push(pack(this.#counters))
    return packed
  }
}

export function unpackServed ([past, ms, counters]: PackedServed): Served {
  return { counters: counters && unpack(counters), past: { ...unpack(past), ms } }
}

function pack ({ total, failed, refused, slow }: RequestCounts): Packed {
  return [total, failed, refused, slow]
}

function unpack ([total, failed, refused, slow]: Packed): RequestCounts {
  return { total, failed, refused, slow }
}
