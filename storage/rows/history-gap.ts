/** Describes deleted changes of a tenant. The history can still contain older changes of other tenants. */
export interface HistoryGap {
  /** Tenant ids from the top level down. */
  tenants: readonly number[]
  /**
   * The changes of the last tenant in `tenants` are deleted up to this revision. Child tenants have their own gaps.
   */
  until: number
  /**
   * The end of the atomic write that contains `until`. Rows have it since cluster version 3, and `Database.gaps` always
   * has it.
   */
  writeEnd?: number
  /**
   * The newest deleted revision whose write continues in another tenant, or 0. Absent before cluster version 3, where
   * it can be any revision up to `until`.
   */
  splitAt?: number
}

export function encodeGap (gap: HistoryGap): Buffer {
  return Buffer.from(JSON.stringify(gap))
}

export function decodeGap (row: Buffer): HistoryGap {
  return JSON.parse(row.toString()) as HistoryGap
}
