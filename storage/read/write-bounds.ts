import { headOf } from '../rows/change.ts'
import type { Store } from '../rows/store.ts'
import { readChange } from './history.ts'

/** Returns the last revision of the atomic write that contains a revision. A trimmed change counts as a whole write. */
export async function writeEndOf (store: Store, revision: number): Promise<number> {
  const change = await readChange(store, revision)
  return (change === null ? undefined : headOf(change.text).writeEnd) ?? revision
}

/** Returns the first revision of the atomic write that contains a revision. */
export async function writeStartOf (store: Store, revision: number): Promise<number> {
  const isInside = async (earlier: number): Promise<boolean> => (
    earlier > 0 && await writeEndOf(store, earlier) >= revision)
  // Exponential search, because most writes have few changes.
  let [start, distance] = [revision, 1]
  for (; await isInside(start - distance); distance *= 2) start -= distance
  for (distance /= 2; distance >= 1; distance /= 2) if (await isInside(start - distance)) start -= distance
  return start
}
