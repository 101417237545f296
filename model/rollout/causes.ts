/*
 * Reads the cause of an event. Release 0.3.0 stores only a sentence, so the tables have the wording
 * of that release. They never change.
 */
import type { ProblemCode } from '../problem.ts'
import type { NewEvent, ProposalRecord } from '../proposal-record.ts'
import type { PauseCause } from '../rollout-record.ts'

const earlierPauses: Array<[RegExp, PauseCause]> = [
  [/^the list of consumers/, 'incomplete-list'],
  [/^no ring/, 'no-consumers'],
  [/^the ring/, 'empty-ring'],
  [/^no confirmation/, 'no-confirmation'],
  [/^the health check/, 'health-unknown'],
]

const earlierErrors: Array<[RegExp, ProblemCode]> = [
  [/^The write violates a schema/, 'SCHEMA_VIOLATED'],
  [/^The check against the schema/, 'SCHEMA_TOO_SLOW'],
  [/^The schema is invalid/, 'INVALID_SCHEMA'],
  [/^Validation hook \S+ failed/, 'HOOK_FAILED'],
  [/^Validation hook/, 'WRITE_REJECTED'],
  [/^This write would exceed|^Tenant .* and its child tenants have/, 'QUOTA_EXCEEDED'],
  [/^the next write has timed out/, 'WRITE_TIMEOUT'],
]

/** Returns undefined unless the rollout is paused. */
export function pauseCauseOf ({ state, events, rollout }: ProposalRecord): PauseCause | undefined {
  if (state !== 'paused') return undefined
  const { pauseCause, identity, reason = '' } = events.findLast(({ type }) => type !== 'retried')!
  if (pauseCause !== undefined) return pauseCause
  if (rollout!.isHeld !== true) return lookUp(earlierPauses, reason) ?? 'write-failed'
  const isRestore = identity === undefined && reason.startsWith('the cluster was restored')
  return isRestore ? 'restored' : 'manual'
}

/** Returns the code of the error that the reason of an event describes, if any. */
export function errorCodeOf (event: NewEvent): ProblemCode | undefined {
  const { errorCode, identity, reason = '' } = event
  if (identity !== undefined) return undefined
  return errorCode ?? lookUp(earlierErrors, reason)
}

function lookUp<Cause> (table: Array<[RegExp, Cause]>, reason: string): Cause | undefined {
  return table.find(([text]) => text.test(reason))?.[1]
}
