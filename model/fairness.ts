/** The amounts before an addition. */
export interface Use {
  total: number
  /** The part of `total` that belongs to the caller. */
  held: number
}

/** Returns the size of the reserve above a limit. */
export function reserveOf (max: number): number {
  return Math.ceil(max / 4)
}

/**
 * Returns true if a caller may add an amount (docs/decisions/0148). Up to `max`, the first caller that asks gets room.
 * Above it, there is a reserve, of which a caller can hold only as much as is free. This is the rule of Choudhury and
 * Hahne, "Dynamic queue length thresholds for shared-memory packet switches" (1998).
 *
 * The state machine uses this rule, so a change needs a new cluster version.
 */
export function hasRoom (max: number, { total, held }: Use, amount = 1): boolean {
  if (total + amount <= max) return true
  const freeReserve = reserveOf(max) - Math.max(0, total - max)
  return held + amount <= freeReserve
}
