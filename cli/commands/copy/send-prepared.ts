/* The writes of `apply`. Each one is conditional on the mark, and replaces it. */
import { keyOf } from '../../../formats/mark/item.ts'
import { callOf, isRejection, type StreamCall } from '../../api/call.ts'
import { isSubmission, type SubmitOptions } from '../../api/post-write.ts'
import { hashIn } from '../../tree/git/items.ts'
import type { MergeState } from '../../tree/git/merge.ts'
import { markAfter, markWithout } from '../../tree/git/next-mark.ts'
import { deferredChangesOf, type PlannedChange } from '../../tree/plan.ts'
import { sendPlan, type Sent } from '../../tree/send-plan.ts'
import { markChangeOf, storeMark } from './marking.ts'
import type { Pending } from './pending.ts'
import type { Prepared } from './prepared.ts'

function stateOf ({ merge, plan, marking }: Prepared, isRollout = false): MergeState {
  const isOfEarlierCommit = (change: PlannedChange): boolean => {
    const [, waitingCommit = merge.commit] = marking!.waiting.get(keyOf(change)) ?? []
    return waitingCommit !== merge.commit || merge.isRolling(change)
  }
  const isMixed = isRollout && (marking!.skipsCommits || plan.changes.some(isOfEarlierCommit))
  return markAfter(merge, plan, marking!.revision, isMixed && merge.commit !== '')
}

/** Replaces the mark if the command itself writes nothing. */
export async function record (send: StreamCall, prepared: Prepared): Promise<null> {
  if (prepared.marking !== null) await storeMark(callOf(send), prepared.marking, stateOf(prepared))
  return null
}

export function sendPrepared (
  send: StreamCall, prepared: Prepared, options: SubmitOptions & { message?: string }, dryRun: boolean
): Promise<Sent> {
  const { folder, plan, checkout, marking } = prepared
  const mark = dryRun || marking === null ? undefined : markChangeOf(marking, stateOf(prepared, isSubmission(options)))
  const commit = checkout === null ? undefined : { id: checkout.id, url: checkout.url }
  const message = options.message ?? checkout?.subject
  return sendPlan(send, plan.changes, { ...options, message, folder, dryRun, commit, mark }).catch((error: unknown) => {
    if (isRejection(error, 'TENANT_FROZEN') && hasRevertedChange(prepared)) error.message += revertAdvice
    throw error
  })
}

const revertAdvice = '\nA revert passes only if it takes back all that a write has changed in a tenant, and nothing else. ' +
  'One write can have several commits. To see the writes and their undos, run: changewell history TENANT'

function hasRevertedChange ({ merge, plan, folder }: Prepared): boolean {
  return plan.changes.some((change) => merge.entryOf(change)[1] === hashIn(folder.tree, change))
}

/**
 * Records the commit before an abort, so that an older job cannot abort a newer rollout. Also records that the abort
 * takes back nothing that the folder wants. Returns false if another job was faster.
 */
export async function announce (
  send: StreamCall, { checkout, marking, merge, plan }: Prepared, opposed: Pending[]
): Promise<boolean> {
  if (checkout === null || opposed.length === 0) return true
  const wanted = plan.changes.concat(deferredChangesOf(plan))
    .filter((change) => opposed.some(({ touched }) => touched.has(keyOf(change))))
  try {
    await storeMark(callOf(send), marking!, markWithout(merge, wanted))
    return true
  } catch (error) {
    if (isRejection(error, 'MARK_CHANGED')) return false
    throw error
  }
}
