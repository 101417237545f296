import type { Catalog } from '../rows/catalog.ts'
import type { HistoryGap } from '../rows/history-gap.ts'
import type { Store } from '../rows/store.ts'
import type { InverseIndex } from '../rows/inverse-index.ts'

/** The members of `Database` that queries use. */
export interface ReadableDatabase {
  readonly store: Store
  readonly catalog: Catalog
  readonly inverseIndex: InverseIndex
  readonly gaps: ReadonlyMap<number, HistoryGap>
  readonly revision: number
  readonly firstRevision: number
  readonly indexedSince: number | null
  readonly timestamp: number
  retentionTimeAt (timestamp: number): number
  assertNotLost (revision: number): void
}
