import { Problem } from './problem.ts'

/** A table with a limited size that all callers fill together. */
export interface SharedTable {
  /** The name of the rows, in the plural. */
  resource: string
  max: number
  /** A sentence that explains how to free a part of a share. */
  remedy: string
}

/** The amounts before an addition. */
export interface TableUse {
  total: number
  /** The part of `total` that belongs to the caller. */
  held: number
}

/** This part of a table is reserved for the callers that hold little. */
const reservedPart = 0.1

/**
 * Checks that a caller may add to a table. One caller can fill all but the reserve. In the reserve, a caller can add
 * only while it holds less than is free, so it always leaves room for the next one.
 *
 * The state machine uses this rule and stores its errors. A change of either needs a new cluster version.
 *
 * @throws Problem SHARE_EXCEEDED
 */
export function assertShare ({ resource, max, remedy }: SharedTable, { total, held }: TableUse): void {
  const free = max - total
  const reserve = max * reservedPart
  if (free > reserve || held < free) return
  const leftByOthers = Math.max(0, free + held)
  const limit = Math.ceil(Math.max(leftByOthers - reserve, leftByOthers / 2))
  throw new Problem('SHARE_EXCEEDED', { resource, limit, remedy })
}
