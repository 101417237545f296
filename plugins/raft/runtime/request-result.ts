import type { Problem } from '../../../model/problem.ts'
import type { Outcome } from '../../../model/types.ts'

/**
 * The result of a request. The leader returns this result to the node that received the write from a client.
 *
 * - `appended`: the leader's log contains the command, perhaps not yet on disk. Only callers with `waitFor` set to
 *   `appended` receive this result.
 * - `applied`: the state machine applied the command at this log index.
 * - `refused`: nothing was done.
 * - `not-leader`: nothing was done. Another node may accept the command.
 * - `expired`: nothing was done, because the leader's clock is past the deadline of the write.
 * - `unknown`: the command may or may not take effect. The receipt of the command reports the outcome.
 */
export type RequestResult =
  { result: 'appended' } |
  { result: 'applied', index: number, outcome: Outcome } |
  { result: 'refused', problem: Problem } |
  { result: 'not-leader' } |
  { result: 'expired', now: number } |
  { result: 'unknown', reason: string }

/** The event that the caller waits for: the command is applied, or it is in the leader's log. */
export type WaitFor = 'applied' | 'appended'
