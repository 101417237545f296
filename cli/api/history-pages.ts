import { countText } from '../../lib/amounts.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import type { TenantHistory } from '../../presentation/responses.ts'
import type { Moment } from './subtree.ts'
import { missingIn } from './old-node.ts'

/** Each change in the history of a tenant names a tenant. */
export type HistoryChange = TenantHistory<RawJson>['changes'][number] & { tenant: string }
export type HistoryPage = Omit<TenantHistory<RawJson>, 'changes'> & { changes: HistoryChange[] }

/** Returns the value of the parameter `since` or `until`. */
export function boundOf (moment: Moment): string {
  return 'at' in moment ? moment.at : moment.revision
}

/**
 * Returns sentences that say which changes a list lacks, from its last page.
 *
 * @param cut the sentence for a list whose own start is missing
 */
export function describeMissing (page: HistoryPage, cut: string): string[] {
  const { all, children, childCount } = missingIn(page)
  const rest = childCount - children.length
  return [
    ...all ? [cut] : [],
    ...children.map(({ tenant, until }) => `A history limit has removed the changes of ${tenant} up to revision ${until}.`),
    ...rest > 0 ? [`The same applies to ${countText(rest, 'other child tenant')}.`] : [],
  ]
}
