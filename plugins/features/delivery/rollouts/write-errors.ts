/* Sorts the errors of the writes that a rollout makes. */
import { Problem, type ProblemCode, type Problems } from '../../../../model/problem.ts'
import type { ProposalContent, ProposalRecord } from '../../../../model/proposal-record.ts'
import { freezeText } from '../../../../model/protection.ts'
import type { Phase } from '../../../../model/rollout/phases.ts'
import type { Failure } from '../../../../model/rollout/reasons.ts'
import { findProposalConflict } from '../../../../storage/plan/proposal-conflict.ts'
import { conflictCodes } from '../proposals/step-writes.ts'
import type { RolloutContext } from './context.ts'

/** After these errors, the next look shows what has happened. */
const uncertainCodes: readonly ProblemCode[] = [
  'PROPOSAL_CHANGED', 'NO_LEADER', 'DRAINING', 'WRITE_EXPIRED', 'OUTCOME_UNKNOWN',
]

/** A write of the rollout that has one of these errors will never succeed. */
const finalCodes: readonly ProblemCode[] = [
  ...conflictCodes, 'SCHEMA_VIOLATED', 'WRITE_REJECTED', 'QUOTA_EXCEEDED', 'LEASE_LIMIT_REACHED',
  'INVALID_FIELD', 'ROLLOUT_CONFLICT',
]

/** Returns true if the current look must act on an error. All others are left to the next look. */
export function isRefusal (error: unknown): error is Problem {
  return error instanceof Problem && !uncertainCodes.includes(error.code)
}

/** Returns the phase after the write of a stage, a wave or the last write was refused. */
export async function phaseAfterRefusal (
  context: RolloutContext, record: ProposalRecord, content: ProposalContent, error: Problem
): Promise<Phase> {
  const errorCode = error.code
  if (errorCode === 'TENANT_FROZEN') {
    return { name: 'frozen', reason: freezeText(error.params as Problems['TENANT_FROZEN']) }
  }
  if (errorCode === 'WRITE_TIMEOUT') {
    // The write can still commit, but only one of the two steps finds its version of the record.
    const reason = 'the next write has timed out. Check the validation hooks'
    return blockedBy({ reason, errorCode })
  }
  const conflict = await findProposalConflict(context.database, content)
  const failure = conflict === null
    ? { reason: context.describe(error, record), errorCode }
    : { reason: conflict }
  if (finalCodes.includes(errorCode)) return { name: 'failing', failure, setback: null }
  return blockedBy(failure)
}

function blockedBy (failure: Failure): Phase {
  return { name: 'blocked', pause: { type: 'paused', pauseCause: 'write-failed', ...failure } }
}
