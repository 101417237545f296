import type { Database } from '../../storage/database/database.ts'
import { readU64 } from '../../lib/binary.ts'
import type { CommandDraft } from '../../model/types.ts'
import { decodeChange, timestampOf } from '../../storage/rows/change.ts'
import { changeRange } from '../../storage/rows/keys.ts'

export const dayMs = 86_400_000

/** Approximate limits of one command. A command of this size delays other commands only for milliseconds. */
const [changesPerCommand, bytesPerCommand] = [1000, 4 * 1024 * 1024]

/**
 * Returns the next command that deletes history beyond the limits in the settings, or null if there is none.
 *
 * @param now milliseconds since 1970
 */
export async function nextTrim (
  { settings, usage, firstRevision, store }: Pick<Database, 'settings' | 'usage' | 'firstRevision' | 'store'>, now: number
): Promise<CommandDraft | null> {
  const { historyDays, historyChanges, historyBytes } = settings
  const total = usage.total()
  const oldest = historyDays === null ? -Infinity : now - historyDays * dayMs
  let excessChanges = total.historyChanges - (historyChanges ?? Infinity)
  let excessBytes = total.historyBytes - (historyBytes ?? Infinity)
  if (total.historyChanges === 0 || (excessChanges <= 0 && excessBytes <= 0 && historyDays === null)) return null
  const averageBytes = total.historyBytes / total.historyChanges
  const limit = Math.max(1, Math.min(changesPerCommand, Math.floor(bytesPerCommand / averageBytes)))
  let [deleted, next] = [0, firstRevision]
  // Reads one more change than the command deletes: the first change to keep.
  for await (const { key, value } of store.scan('changes', changeRange(next, Number.MAX_SAFE_INTEGER), { limit: limit + 1 })) {
    next = readU64(key, 0)
    const isExcess = excessChanges > 0 || excessBytes > 0 || timestampOf(decodeChange(next, value)) < oldest
    if (!isExcess || deleted === limit) break
    deleted++
    next++
    excessChanges--
    excessBytes -= value.length
  }
  return deleted === 0 ? null : { kind: 'trim', firstRevision: next }
}
