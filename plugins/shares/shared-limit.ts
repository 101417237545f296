/** Size of the reserve, as a part of the limit. */
export const reservePart = 1 / 4

/**
 * A limit that no owner can exhaust for the others (docs/decisions/0148). Up to `max`, the first owner that asks gets
 * room. Above it, there is a reserve, of which an owner can hold only as much as is free. This is the rule of Choudhury
 * and Hahne, "Dynamic queue length thresholds for shared-memory packet switches" (1998).
 */
export class SharedLimit {
  readonly max: number
  readonly #reserve: number
  readonly #held = new Map<string, number>()
  #total = 0

  constructor (max: number) {
    this.max = max
    this.#reserve = Math.ceil(max * reservePart)
  }

  hasRoom (owner: string, amount = 1): boolean {
    if (this.#total + amount <= this.max) return true
    const freeReserve = this.#reserve - Math.max(0, this.#total - this.max)
    return (this.#held.get(owner) ?? 0) + amount <= freeReserve
  }

  /** Counts an amount, even if there is no room for it. */
  add (owner: string, amount = 1): void {
    const held = (this.#held.get(owner) ?? 0) + amount
    if (held === 0) this.#held.delete(owner)
    else this.#held.set(owner, held)
    this.#total += amount
  }

  remove (owner: string, amount = 1): void {
    this.add(owner, -amount)
  }
}
