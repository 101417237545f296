import { stderr } from 'node:process'
import { escapeLine } from '../../lib/escape-controls.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { isRejection, type RejectedError } from '../api/call.ts'
import { isSubmission } from '../api/post-write.ts'
import type { WriteMode } from '../api/write-plan.ts'
import { findDirectOption, type DirectOptions } from './write-options.ts'

/** A dry run and the write after it can meet the same protection. */
let isAnnounced = false

/** Runs a step of a write. If a protection refuses it, runs the step again with `rollout`. */
export async function retryAsRollout<Result> (
  step: (mode: WriteMode) => Promise<Result>, mode: WriteMode, options: DirectOptions
): Promise<Result> {
  try {
    return await step(mode)
  } catch (error) {
    if (!isRejection(error, 'STAGES_REQUIRED')) throw error
    assertRolloutHelps(error, mode, options)
    if (!isAnnounced) stderr.write(`${protectionText(error)}, so this write needs a rollout.\n`)
    isAnnounced = true
    return await retryAsRollout(step, { ...mode, rollout: true }, options)
  }
}

function assertRolloutHelps (
  refusal: RejectedError, mode: WriteMode, options: DirectOptions
): void {
  const direct = findDirectOption(options)
  if (direct !== undefined) {
    const { flag, reason } = direct
    throw new ExplainedError(
      `${protectionText(refusal)}, and a rollout cannot have ${flag}, because ${reason}. ` +
      `Nothing was written. Remove ${flag}, or add --emergency REASON. ` +
      'An administrator can also exempt the collection with: changewell protect --exempt')
  }
  const isFinal = isSubmission(mode) || refusal.problem.canStage === false
  if (isFinal) throw new ExplainedError(refusal.message)
}

function protectionText ({ problem }: RejectedError): string {
  return `${escapeLine(problem.tenant!)} is protected`
}
