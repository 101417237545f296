import { jsonWith } from '../../../model/json/raw-json.ts'
import type { EffectiveValue } from '../../../storage/read/inheritance.ts'
import type { Change } from '../../../storage/rows/change.ts'

/** A change in the history of a tenant. */
export interface HistoryEntry {
  revision: number
  /** JSON. */
  text: string
}

export interface HistoryPage {
  /** Newest first. */
  changes: HistoryEntry[]
  /** The page has all changes from this revision on. Null on the last page. */
  next: number | null
  trimmed: boolean
}

export interface PageSize {
  limit: number
  bytesMax: number
}

/**
 * @param previous the revision before the write that contains the change
 * @param before the value that the change has replaced
 * @param uncovered the inherited value that applies again after the change
 */
export function entryOf (
  { revision, text }: Pick<Change, 'revision' | 'text'>, previous: number, before?: Buffer, uncovered?: EffectiveValue | null
): HistoryEntry {
  const inheritance = uncovered && { inheritedFrom: JSON.stringify(uncovered.from), inherited: uncovered.data }
  return { revision, text: jsonWith(text.toString(), { previous: `${previous}`, before, ...inheritance }) }
}

/** Merges pages that start at the same revision. The result ends where the shortest of them ends. */
export function mergePages (pages: HistoryPage[], { limit, bytesMax }: PageSize): HistoryPage {
  const end = Math.max(...pages.map(({ next }) => next ?? 0))
  const complete = pages.flatMap(({ changes }) => changes).filter(({ revision }) => revision >= end)
  const changes: HistoryEntry[] = []
  let bytes = 0
  for (const entry of complete.sort((a, b) => b.revision - a.revision)) {
    if (changes.length === limit || bytes >= bytesMax) return { changes, next: entry.revision + 1, trimmed: false }
    changes.push(entry)
    bytes += entry.text.length
  }
  if (end > 0) return { changes, next: end, trimmed: false }
  return { changes, next: null, trimmed: pages.some(({ trimmed }) => trimmed) }
}
