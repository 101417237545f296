/* The last step of `sendWrite`: reports a submission, and waits if the options ask for it. */
import { stderr, stdout } from 'node:process'
import type { Import, Submitted } from '../../presentation/responses.ts'
import type { SubmitOptions } from '../api/post-write.ts'
import type { Outcome } from '../api/write-plan.ts'
import { instanceNoun } from '../terminal/instance-noun.ts'
import { printJson } from '../terminal/print-json.ts'
import { printRevision } from '../terminal/print-revision.ts'
import { printStaging } from '../terminal/staging.ts'
import { undoHint } from './listed-changes.ts'
import { waitForRollout } from './wait-for-rollout.ts'
import { waitForConsumers, type WaitOptions } from './wait.ts'

export type FinishOptions = SubmitOptions & WaitOptions & { json?: true }

interface Revisions {
  previous: number
  revision: number
}

type Applied = Revisions & { results: unknown, requests: unknown }

export async function finishWrite (outcome: Outcome, options: FinishOptions): Promise<void> {
  switch (outcome.type) {
    case 'done': return
    case 'applied': return await waitForConsumers(options, outcome.write)
    case 'submitted': return await finishSubmission(outcome.submitted, options)
    case 'approved': return await followRollout(outcome.id, options)
    case 'unprotected': return await finishUnprotected(outcome.response, outcome.tenants, options)
  }
}

/**
 * Prints the id if the options have asked for a submission. Otherwise, a script expects a
 * revision, so standard output stays empty until there is one.
 */
async function finishSubmission (submitted: Submitted, options: FinishOptions): Promise<void> {
  const { id, needsApproval, existing } = submitted
  const isRequested = needsApproval || options.stages !== undefined
  const printsRevisionLater = !isRequested && options.wait !== undefined
  if (options.json && !printsRevisionLater) printJson(submitted)
  else if (isRequested) stdout.write(`${id}\n`)

  if (existing) {
    const kind = needsApproval ? 'Proposal' : 'Rollout'
    stderr.write(`${kind} ${id} already has these changes, so no new one was made.\n`)
  }
  printStaging({ staging: submitted })

  if (needsApproval) {
    stderr.write('Nothing is applied yet. ' +
      `Ask a second person to run: changewell proposals approve ${id}\n`)
    return
  }
  await followRollout(id, options, (applied) => {
    if (printsRevisionLater) printRevision({ ...submitted, ...applied }, options.json)
  })
}

/**
 * With `--wait`, waits for the end of a rollout, and then for all consumers.
 *
 * @param onApplied called between the two waits
 */
async function followRollout (
  id: number, options: WaitOptions, onApplied?: (applied: Applied) => void
): Promise<void> {
  const { bake, ...withoutBake } = options
  if (options.wait === undefined) {
    stderr.write(`Rollout ${id} has started. Nothing is applied yet. ` +
      `For its result, run: changewell rollouts wait ${id}\n`)
    return
  }

  stderr.write(`Waiting for the end of rollout ${id}. It continues if you stop this command.\n`)
  if (bake !== undefined) {
    stderr.write(`The stages watch the ${instanceNoun(stderr)}s, so --bake has no effect.\n`)
  }
  if (options.revertOnFailure) {
    stderr.write('The cluster decides whether to take a failed rollout back. ' +
      '--revert-on-failure applies only to the wait after the rollout.\n')
  }

  const { tenants, previous, revision, results, requests } =
    await waitForRollout({ url: options.url, id, isKnown: true })
  const revisions = { previous: previous!, revision: revision! }
  onApplied?.({ ...revisions, results, requests })
  await waitForConsumers(withoutBake, { tenant: tenants[0]!, tenants, ...revisions })
  stderr.write(`Rollout ${id} is applied. ${undoHint(revisions.revision)}\n`)
}

async function finishUnprotected (
  { previous, revision }: Import, tenants: string[], options: FinishOptions
): Promise<void> {
  stderr.write(
    'The write no longer reaches a protected tenant, so it was applied without stages.\n')
  printRevision({ revision }, options.json)
  await waitForConsumers(options, { tenant: tenants[0]!, tenants, previous, revision })
}
