import { isSubmission } from '../api/post-write.ts'
import type { Outcome, WriteMode, WritePlan } from '../api/write-plan.ts'
import { finishWrite, type FinishOptions } from './finish-write.ts'
import { retryAsRollout } from './retry-as-rollout.ts'
import { assertCanWait } from './wait.ts'
import type { DirectOptions } from './write-options.ts'

export type SendOptions = WriteMode & DirectOptions & FinishOptions

/**
 * Takes the write of a command through its life:
 *
 * 1. With `--wait`, checks that the caller can list the consumers.
 * 2. With `--dry-run`, runs `preview`, and ends.
 * 3. Runs `confirm`.
 * 4. Runs `submit` with `--propose` or `--stages`, and otherwise `write`.
 * 5. Prints the id of a submission. With `--wait`, follows its rollout, and waits for the
 *    consumers. With `--revert-on-failure`, undoes a direct write that they do not confirm.
 *
 * If a protection refuses one of the steps 2 to 4, only that step runs again, for a rollout.
 *
 * @throws ExplainedError
 */
export async function sendWrite (plan: WritePlan, options: SendOptions): Promise<Outcome> {
  for (const tenant of plan.tenants ?? []) await assertCanWait(options, tenant)

  if (options.dryRun) {
    await runStep(plan.preview!, plan, options)
    return { type: 'done' }
  }

  if (plan.confirm !== undefined) await runStep(plan.confirm, plan, options)
  const outcome = await runStep((mode) => writeOrSubmit(plan, mode), plan, options)
  await finishWrite(outcome, options)
  return outcome
}

function runStep<Result> (
  step: (mode: WriteMode) => Promise<Result>, plan: WritePlan, options: SendOptions
): Promise<Result> {
  const { dryRun, propose, stages, expect } = options
  const mode = { dryRun, propose, stages, expect }
  return plan.submit === undefined ? step(mode) : retryAsRollout(step, mode, options)
}

function writeOrSubmit ({ write, submit }: WritePlan, mode: WriteMode): Promise<Outcome> {
  return submit !== undefined && isSubmission(mode) ? submit(mode) : write(mode)
}
