import { firstClusterVersion } from '../../model/cluster-version.ts'
import { lastOfWrite } from '../rows/change.ts'
import { changeRange, metaKeys } from '../rows/keys.ts'
import { decodeLostRanges, formatOf } from '../rows/meta.ts'
import type { Store } from '../rows/store.ts'
import { findCutWrite } from './cut-write.ts'
import { oldestStateOf } from './history-gaps.ts'
import { readChange } from './history.ts'
import { firstChange, lastChangeUntil } from './past-catalog.ts'
import type { ReadableDatabase } from './readable-database.ts'

/**
 * Returns the last revision of the atomic write that contains a revision. If this change and all earlier ones of its
 * write are trimmed, returns the revision itself. See `assertUnambiguous`.
 */
export async function writeEndOf (store: Store, revision: number): Promise<number> {
  // The history limits of a tenant can remove changes from the middle of a write.
  const change = await readChange(store, revision) ?? await lastChangeUntil(store, revision)
  return change === null ? revision : Math.max(revision, lastOfWrite(change))
}

/**
 * Returns the first revision of the atomic write that contains a revision, as far as the history has the write. See
 * `isWholeWrite`.
 */
export async function writeStartOf (store: Store, revision: number): Promise<number> {
  const isInside = async (earlier: number): Promise<boolean> => (
    earlier > 0 && await writeEndOf(store, earlier) >= revision)
  // Exponential search, because most writes have few changes.
  let [start, distance] = [revision, 1]
  for (; await isInside(start - distance); distance *= 2) start -= distance
  for (distance /= 2; distance >= 1; distance /= 2) if (await isInside(start - distance)) start -= distance
  return start
}

/**
 * Returns true if the history is known to have every change of a write. Call this function after reading the changes,
 * because the history can be trimmed during the read.
 *
 * @param start the result of `writeStartOf`
 * @param end the result of `writeEndOf`
 */
export async function isWholeWrite (database: ReadableDatabase, start: number, end: number): Promise<boolean> {
  const before = start - 1
  if (await countChanges(database.store, start, end) < end - before) return false
  if (await findCutWrite(database, before) !== null) return false
  return before >= oldestStateOf(database, null)
}

async function countChanges (store: Store, start: number, end: number): Promise<number> {
  let count = 0
  for await (const rows of store.scanChunks('changes', changeRange(start, end + 1))) count += rows.length
  return count
}

/**
 * For a trimmed revision whose write is unknown, returns the first revision that is known to end a write. The first
 * remaining change can be the start of a write or a later part.
 *
 * @param newest the revision of the store
 */
export async function firstKnownWriteEnd (store: Store, trimmed: number, newest: number): Promise<number> {
  // In cluster version 1, each change counts as a write. A restore sets the format first, and the version last.
  const hasWriteEnds = Number(String(await store.get('meta', metaKeys.format))) > formatOf(firstClusterVersion)
  if (!hasWriteEnds) return trimmed
  // No write continues after a restore.
  const restores = decodeLostRanges(await store.get('meta', metaKeys.lostRanges))
  const last = restores.find(({ after }) => after >= trimmed)?.after ?? newest
  const next = last > trimmed ? await firstChange({ store }, trimmed + 1, last) : null
  return next === null ? last : lastOfWrite(next)
}
