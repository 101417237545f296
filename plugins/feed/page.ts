import type { Page } from '../../storage/read/history.ts'
import type { Change } from '../../storage/rows/change.ts'
import type { View } from '../auth/visibility/feed-view.ts'

export interface PageParts {
  changes: Change[]
  lastRevision: number
  atStart: boolean
  atEnd: boolean
  staleReason: string | null
}

const opening = Buffer.from('{"changes":[')
const comma = Buffer.from(',')

/** Renders a page. Copies the stored JSON of the changes without parsing it. */
export function renderPage ({ changes, lastRevision, atStart, atEnd, staleReason }: PageParts): Buffer {
  const parts: Buffer[] = [opening]
  changes.forEach(({ text }, at) => {
    if (at > 0) parts.push(comma)
    parts.push(text)
  })
  const stale = staleReason === null ? '' : `,"stale":${JSON.stringify(staleReason)}`
  parts.push(Buffer.from(`],"lastRevision":${lastRevision},"atStart":${atStart},"atEnd":${atEnd}${stale}}`))
  return Buffer.concat(parts)
}

/** Keeps only the newest change of each key, and all changes without a key. */
export function newestOfEachKey (changes: Change[]): Change[] {
  const newest = new Map<string, number>()
  for (const { scope, revision } of changes) {
    if (scope.key !== null) newest.set(`${scope.collection} ${scope.key}`, revision)
  }
  return changes.filter(({ scope, revision }) => scope.key === null || newest.get(`${scope.collection} ${scope.key}`) === revision)
}

/**
 * Ends the page before the first rename that changes what the caller may read. The next request then fails with
 * RIGHTS_CHANGED.
 *
 * @throws Problem RIGHTS_CHANGED if that rename is the first change of the page
 */
export function endAtAccessChange (page: Page, view: Pick<View, 'isAccessChange' | 'accessChangeProblem'> | null): Page {
  if (view === null || view.isAccessChange === null) return page
  const at = page.changes.findIndex(view.isAccessChange)
  if (at === -1) return page
  const { revision } = page.changes[at]!
  if (at === 0) throw view.accessChangeProblem(revision)
  return { changes: page.changes.slice(0, at), lastRevision: revision - 1 }
}
