/* Compares a restored database with its original. */
import { restartLeases, startNewCluster } from '../../../storage/database/new-cluster.ts'
import { takeOver } from '../../../storage/database/take-over.ts'
import { deadlineRows } from '../../../storage/rows/expiry.ts'
import { catalogRevisionKey, metaKeys } from '../../../storage/rows/keys.ts'
import { decodeLostRanges, decodePosition } from '../../../storage/rows/meta.ts'
import type { Store } from '../../../storage/rows/store.ts'
import { assertExpiryIndex } from '../database/expiry-index.ts'
import { allRows } from '../database/filled-database.ts'

/** Turns the original data into a new cluster, as a restore does. */
export async function convert (store: Store, clusterId: string, now: number): Promise<void> {
  const batch = store.batch()
  const position = decodePosition(await store.get('meta', metaKeys.applied))
  startNewCluster(batch, position, decodeLostRanges(await store.get('meta', metaKeys.lostRanges)), now, clusterId)
  await batch.write()
  await restartLeases(store)
  await takeOver(store, {}, now)
  await store.close()
}

/**
 * Returns all rows without the checksum, which also depends on commands that changed no data. Rows that undo a change
 * to a tenant depend on the time of each trim, so only their answers count.
 */
export async function comparableRows (store: Store): Promise<string[]> {
  const skipped = [`meta ${metaKeys.applied.toString('hex')} `]
  skipped.push(`history ${catalogRevisionKey(0).toString('hex', 0, 1)}`)
  // The deadlines of a deleted collection stay until they are due, and a backup lacks them.
  skipped.push(`catalog ${deadlineRows.start.toString('hex')}`)
  await assertExpiryIndex(store)
  const position = decodePosition(await store.get('meta', metaKeys.applied))
  const rows = (await allRows(store)).filter((row) => !skipped.some((start) => row.startsWith(start)))
  return [...rows, JSON.stringify({ ...position, checksum: 0 })]
}

/** @throws Error with the first differences */
export function same (found: string[], expected: string[]): void {
  const [foundRows, expectedRows] = [new Set(found), new Set(expected)]
  const differences = [
    ...found.filter((row) => !expectedRows.has(row)).map((row) => `unexpected: ${row}`),
    ...expected.filter((row) => !foundRows.has(row)).map((row) => `missing: ${row}`),
  ]
  if (differences.length > 0) throw new Error(differences.slice(0, 10).join('\n'))
}
