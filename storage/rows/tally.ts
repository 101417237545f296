/** An amount for each owner. An owner without an amount takes no memory. */
export class Tally {
  readonly #amounts = new Map<string, number>()

  of (owner: string): number {
    return this.#amounts.get(owner) ?? 0
  }

  add (owner: string, amount: number): void {
    const sum = this.of(owner) + amount
    if (sum === 0) this.#amounts.delete(owner)
    else this.#amounts.set(owner, sum)
  }
}
