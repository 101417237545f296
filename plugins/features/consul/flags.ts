import type { CollectionIds } from '../../../model/types.ts'
import { readChange } from '../../../storage/read/history.ts'
import { readPastChange } from '../../../storage/read/past-values.ts'
import type { Store } from '../../../storage/rows/store.ts'

/** The flags of a key are a tag of the change that wrote its value, so feeds and backups need no new field. */

export const flagsMax = 2n ** 64n - 1n

export function tagsOfFlags (flags: bigint): { tags?: string[] } {
  return flags === 0n ? {} : { tags: [`consul-flags=${flags}`] }
}

/** Returns the flags of the value that a key got at this revision. */
export async function readFlags (store: Store, ids: CollectionIds, key: string, revision: number): Promise<bigint> {
  // The index of versions keeps the last change of a key after the history is trimmed.
  const change = await readChange(store, revision) ?? await readPastChange(store, ids, key, revision)
  for (const tag of change?.scope.tags ?? []) {
    const digits = /^consul-flags=(\d{1,20})$/.exec(tag)?.[1]
    if (digits !== undefined && BigInt(digits) <= flagsMax) return BigInt(digits)
  }
  return 0n
}
