/* The writes of `apply`. Each one is conditional on the mark, and replaces it. */
import type { Import, Submitted } from '../../../presentation/responses.ts'
import { callOf, isRejection, type StreamCall } from '../../api/call.ts'
import type { SubmitOptions } from '../../api/post-write.ts'
import { shortId } from '../../tree/commit-order.ts'
import { keyOf } from '../../../formats/mark/item.ts'
import type { MarkEntry } from '../../../formats/mark/state.ts'
import { sendPlan } from '../../tree/send-plan.ts'
import { markChangeOf, storeMark } from './marking.ts'
import type { Pending } from './pending.ts'
import type { Prepared } from './prepare.ts'

function entriesOf ({ merge, plan, checkout, marking }: Prepared): Map<string, MarkEntry> {
  return merge.entriesAfter(plan, shortId(checkout?.id ?? ''), marking!.revision)
}

/** Replaces the mark if the command itself writes nothing. */
export async function record (send: StreamCall, prepared: Prepared): Promise<null> {
  if (prepared.marking !== null) await storeMark(callOf(send), prepared.marking, entriesOf(prepared))
  return null
}

export function sendPrepared (
  send: StreamCall, prepared: Prepared, options: SubmitOptions & { message?: string }, dryRun: boolean
): Promise<Import | Submitted> {
  const { folder, plan, checkout, marking } = prepared
  const mark = dryRun || marking === null ? undefined : markChangeOf(marking, entriesOf(prepared))
  const commit = checkout === null ? undefined : { id: checkout.id, url: checkout.url }
  const message = options.message ?? checkout?.subject
  return sendPlan(send, plan.changes, { ...options, message, folder, dryRun, commit, mark })
}

/**
 * Records the commit before an abort, so that an older job cannot abort a newer rollout. Also records that the abort
 * takes back nothing that the folder wants. Returns false if another job was faster.
 */
export async function announce (
  send: StreamCall, { checkout, marking, merge, plan }: Prepared, opposed: Pending[]
): Promise<boolean> {
  if (checkout === null || opposed.length === 0) return true
  const wanted = plan.changes.filter((change) => opposed.some(({ touched }) => touched.has(keyOf(change))))
  try {
    await storeMark(callOf(send), marking!, merge.entriesWithout(wanted))
    return true
  } catch (error) {
    if (isRejection(error, 'MARK_CHANGED')) return false
    throw error
  }
}
