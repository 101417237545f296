import { hasRoom } from '../../model/fairness.ts'
import { Tally } from '../../storage/rows/tally.ts'

/** A limit that no owner can exhaust for the others (docs/decisions/0148). */
export class FairLimit {
  readonly max: number
  readonly #held = new Tally()

  constructor (max: number) {
    this.max = max
  }

  hasRoom (owner: string, amount = 1): boolean {
    return hasRoom(this.max, this.#held.useOf(owner), amount)
  }

  /** Counts an amount, even if there is no room for it. */
  add (owner: string, amount = 1): void {
    this.#held.add(owner, amount)
  }

  remove (owner: string, amount = 1): void {
    this.#held.add(owner, -amount)
  }
}
