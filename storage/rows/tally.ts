import type { Use } from '../../model/fairness.ts'

/** An amount for each owner. An owner without an amount takes no memory. */
export class Tally {
  readonly #amounts = new Map<string, number>()
  #total = 0

  get total (): number {
    return this.#total
  }

  /** The owner with the largest amount. The result does not depend on the order of the additions. */
  get largest (): string | undefined {
    return [...this.#amounts].sort(([a, ofA], [b, ofB]) => ofB - ofA || (a < b ? -1 : 1))[0]?.[0]
  }

  useOf (owner: string): Use {
    return { total: this.#total, held: this.#amounts.get(owner) ?? 0 }
  }

  add (owner: string, amount: number): void {
    const sum = (this.#amounts.get(owner) ?? 0) + amount
    if (sum === 0) this.#amounts.delete(owner)
    else this.#amounts.set(owner, sum)
    this.#total += amount
  }
}
