import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { statusOf, type ProtectionList } from '../../presentation/protection.ts'
import { callOnce, nullIfRefused } from '../api/call.ts'
import { protectionsPath } from '../api/protections.ts'
import { freezeText } from '../terminal/protection-text.ts'
import type { Comparison } from './comparison.ts'

/**
 * Call this before writing keys one by one. The node would accept the other keys, and leave a part of the data.
 * It still refuses a shared key that reaches a protected descendant.
 *
 * @throws ExplainedError if a changed collection is protected or frozen
 */
export async function assertUnrestricted (url: string, comparison: Comparison): Promise<void> {
  // Earlier releases have no protections.
  const list = await callOnce<ProtectionList>(url, 'GET', protectionsPath).catch(nullIfRefused)
  if (list === null || list.protections.length + list.freezes.length === 0) return
  let last = { tenant: '', collection: '' }
  for (const changes of [comparison.differences(), comparison.removals]) {
    for (const { tenant, collection } of changes) {
      if (tenant === last.tenant && collection === last.collection) continue
      last = { tenant, collection }
      const { protection, freezes: [freeze] } = statusOf(list, tenant, collection)
      if (freeze !== undefined) throw new ExplainedError(`nothing was written, because ${freezeText(freeze)}\nTo write anyway, add --emergency REASON.`)
      if (protection === undefined) continue
      throw new ExplainedError(`${escapeLine(protection.tenant)} is protected, and the changes are too large for one rollout. Nothing was written. ` +
        'Divide the data, or add --emergency REASON. An administrator can also exempt the collection with: changewell protect --exempt')
    }
  }
}
