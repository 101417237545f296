import type { RequestCounts } from '../../../../model/requests.ts'
import { between, Window, type Served } from '../../../../model/traffic/counts.ts'

/** `Served` as nodes exchange it. The names of its fields would double the size of an answer. */
export type PackedServed = [...counters: Packed, ...past: Packed, pastMs: number]

type Packed = [total: number, failed: number, refused: number, slow: number]

const pastMs = 15 * 60_000

/** The counters of one process. Only the node that gets its reports has them, in memory. */
export class RequestHistory {
  readonly #past = new Window(pastMs)
  #counters: RequestCounts
  #at: number
  #hadTrial: boolean

  constructor (counters: RequestCounts, at: number, hasTrial: boolean) {
    this.#counters = counters
    this.#at = at
    this.#hadTrial = hasTrial
  }

  /** The requests during a trial are no reference, or a bad change would excuse its repetition. */
  add (counters: RequestCounts, at: number, hasTrial: boolean): void {
    if (!hasTrial && !this.#hadTrial) this.#past.add(between(this.#counters, counters, at - this.#at))
    this.#counters = counters
    this.#at = at
    this.#hadTrial = hasTrial
  }

  pack (): PackedServed {
    const past = this.#past.sum
    return [...pack(this.#counters), ...pack(past), Math.round(past.ms)]
  }
}

export function unpackServed (packed: PackedServed): Served {
  const [total, failed, refused, slow, ...past] = packed
  return {
    counters: { total, failed, refused, slow },
    past: { total: past[0], failed: past[1], refused: past[2], slow: past[3], ms: past[4] },
  }
}

function pack ({ total, failed, refused, slow }: RequestCounts): Packed {
  return [total, failed, refused, slow]
}
