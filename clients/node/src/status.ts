/**
 * - `starting`: there is no copy yet
 * - `current`: a node has confirmed the copy, and the connection is open
 * - `stale`: there is a copy, but no connection; or the first copy is from a node without a leader; or the option
 *   `validate` rejects the newest state
 * - `gone`: the tenant was deleted, so the copy is empty
 * - `closed`: the replica was closed, and the copy no longer changes
 */
export type State = 'starting' | 'current' | 'stale' | 'gone' | 'closed'

/** The state of a replica. */
export interface Status {
  readonly state: State
  /** All changes of the tenant up to this revision are in the copy. */
  readonly revision: number
  /** The last time at which a node confirmed the revision, or null. */
  readonly confirmedAt: Date | null
  /** The error of the last connection or the rejection (code `REJECTED`), or null while the copy is current. */
  readonly problem: { readonly code: string, readonly message: string } | null
  /** The reason why the copy on disk is out of date, or null. */
  readonly storageProblem: string | null
}
