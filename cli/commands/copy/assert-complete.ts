import { ExplainedError } from '../../../lib/explained-error.ts'
import type { Call } from '../../api/call.ts'
import { shortId } from '../../tree/git/commit-order.ts'
import { isConflict } from '../../tree/plan.ts'
import { writeIdOf } from '../../tree/git/taken-back.ts'
import { blockedText, droppedText, notInEffectText } from './held.ts'
import { recordReport } from './marking.ts'
import { deferredText } from './partial.ts'
import type { Prepared } from './prepared.ts'

/** @throws ExplainedError with all reasons why the last plan of a job has left out changes that the folder needs */
export async function assertComplete (call: Call, last: Prepared, options: { allowOlder?: true }): Promise<void> {
  const { checkout, marking, plan: { held, blocked, deferred } } = last
  const commit = checkout === null || options.allowOlder ? null : shortId(checkout.id)
  const own = held.filter((each) => each.commit === commit && !isConflict(each))
  const dropped = held.filter((each) => each.decision === 'report')
  const reasons: string[] = []
  if (own.length > 0) reasons.push(notInEffectText(own, commit!))
  if (dropped.some((each) => !own.includes(each))) reasons.push(droppedText(dropped))
  if (deferred.length > 0) reasons.push(deferredText(deferred))
  else if (blocked.length > 0) reasons.push(blockedText(blocked))
  if (dropped.length > 0) await recordReport(call, marking!, dropped.map(writeIdOf))
  if (reasons.length > 0) throw new ExplainedError(reasons.join('\nAlso, '))
}
