/* Builds the writes that change a proposal. */
import { commitOf } from '../../../../model/commit.ts'
import { Problem, type ProblemCode } from '../../../../model/problem.ts'
import {
  approvalOf, operationOf, type NewEvent, type ProposalContent, type ProposalRecord, type Review, type Transition,
} from '../../../../model/proposal-record.ts'
import { servedTrialOf, withoutPlaces } from '../../../../model/rollout-record.ts'
import { shortText, type Failure } from '../../../../model/rollout/reasons.ts'
import type { Authored, Operation, Outcome, WriteDraft } from '../../../../model/types.ts'

/** A write of a proposal has these outcomes if its data or its protection has changed since. */
export const conflictCodes: readonly ProblemCode[] = [
  'PRECONDITION_FAILED', 'PLAN_OUTDATED', 'TENANT_RENAMED', 'TENANT_NOT_FOUND', 'TENANT_EXISTS', 'TENANT_NOT_EMPTY',
  'COLLECTION_NOT_FOUND', 'COLLECTION_EXISTS', 'COLLECTION_NOT_EMPTY', 'KEY_NOT_FOUND', 'SCHEMA_NOT_FOUND',
  'STAGES_REQUIRED', 'MARK_CHANGED',
]

/**
 * Returns a write without operations. If it ends a rollout, the state machine deletes the overrides.
 *
 * @param caller undefined if the cluster has decided on the step
 */
export function stepWrite (record: ProposalRecord, transition: Transition, caller?: Authored): WriteDraft {
  const { author, attribution } = caller ?? authorOf(record)
  const reason = transition.event?.reason
  const event = reason === undefined ? {} : { event: { ...transition.event!, reason: shortText(reason) } }
  const review = reviewOf(record, transition.event)
  return {
    kind: 'write',
    compare: [],
    then: [],
    step: { id: record.id, version: record.version, ...transition, ...event },
    ...author !== undefined && { author },
    attribution: { ...attribution, review },
  }
}

/** Returns a write that is conditional on the data of the proposal, with its author and its commit. */
export function conditionalWrite (
  record: ProposalRecord, content: ProposalContent, transition: Transition, then: Operation[]
): WriteDraft {
  const { compare, expectedTenantNames, expectedCollections } = content
  const write = stepWrite(record, transition)
  const attribution = { ...write.attribution, review: { ...write.attribution!.review, ...commitOf(record) } }
  return { ...write, attribution, compare, then, expectedTenantNames, expectedCollections }
}

/** Returns the write that makes all changes of a proposal. */
export function finalWrite (record: ProposalRecord, content: ProposalContent, transition: Transition): WriteDraft {
  const then = content.changes.map((change) => operationOf(change, record.message))
  return { ...conditionalWrite(record, content, transition, then), ...content.skipsSchemas && { skipsSchemas: true } }
}

/** Returns the write that starts a stage with rings. */
export function stageWrite (
  record: ProposalRecord, content: ProposalContent, { compare, then }: Pick<WriteDraft, 'compare' | 'then'>, transition: Transition
): WriteDraft {
  const { id, message = `Stage ${transition.event!.ring} of rollout ${id}` } = record
  const write = conditionalWrite(record, content, transition, then.map((operation) => ({ ...operation, message })))
  // The values fit the schemas as they are after the last write.
  const skipsSchemas = content.skipsSchemas ?? content.changes.some(({ type }) => type === 'collection-update')
  return { ...write, compare: [...write.compare, ...compare], ...skipsSchemas && { skipsSchemas } }
}

/**
 * Returns the write that ends a rollout without its changes. Any node may send it at any time. The leader then
 * withdraws the trial in waves.
 */
export function abortWrite (record: ProposalRecord, { reason, errorCode, failedTenant }: Failure): WriteDraft {
  const details = { ...errorCode && { errorCode }, ...failedTenant !== undefined && { failedTenant } }
  return stepWrite(record, { state: 'aborted', event: { type: 'aborted', reason, ...details } })
}

/** Like `abortWrite`, but all processes lose the trial together. */
export function abortAtOnceWrite (record: ProposalRecord, failure: Failure): WriteDraft {
  const write = abortWrite(record, failure)
  const hasPlaces = servedTrialOf(record.rollout) !== undefined
  return hasPlaces ? { ...write, step: { ...write.step!, rollout: withoutPlaces(record.rollout!) } } : write
}

/** Marks an abort with its waves, a retry or an undo that the cluster has decided on. Leaves other writes alone. */
export function asAutomatic (write: WriteDraft, clusterVersion: number): WriteDraft {
  const { step, attribution } = write
  const type = step !== undefined && 'event' in step ? step.event?.type : undefined
  const isAbort = step !== undefined && 'state' in step && step.state === 'aborted'
  if (clusterVersion < 5 || (!isAbort && type !== 'retried' && type !== 'undone')) return write
  return { ...write, attribution: { ...attribution, review: { ...attribution?.review, automatic: true } } }
}

/** @throws Problem if the state machine has rejected the write */
export function assertApplied (outcome: Outcome): asserts outcome is Outcome & { ok: true } {
  if (!outcome.ok) throw new Problem(outcome.code, outcome.params)
}

/** Omits the id of the token, because a rollout can last longer than the token of the job that has started it. */
function authorOf ({ author: { identity, root, actor } }: ProposalRecord): Authored {
  return {
    ...identity !== undefined && { author: identity },
    attribution: { ...root !== undefined && { root }, ...actor !== undefined && { actor } },
  }
}

function reviewOf (record: ProposalRecord, event: NewEvent | undefined): Review {
  const approval = event?.type === 'approved' ? event : approvalOf(record)
  return {
    ...record.needsApproval && { proposal: record.id },
    ...approval !== undefined && { approver: approval.identity! },
    ...approval?.root !== undefined && { approverRoot: approval.root },
    ...record.rollout !== undefined && { rollout: record.id },
  }
}
