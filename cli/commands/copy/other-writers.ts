/* Decides what `apply` does about the rollouts and writes of others. */
import { stderr } from 'node:process'
import { shortList } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isRolling } from '../../../model/proposal-record.ts'
import { isRejection, type Call } from '../../api/call.ts'
import { renderChange } from '../../api/change.ts'
import { subjectOf } from '../../tree/describe-plan.ts'
import { keyOf } from '../../../formats/mark/item.ts'
import type { Pending } from './pending.ts'
import { deferredChangesOf, type Plan, type PlannedChange } from '../../tree/plan.ts'

export function isContradicting (pending: Pending): boolean {
  return isRolling(pending) && pending.contradicted.length > 0
}

/** Returns true if a rollout makes all changes of a plan. */
export function covers (pending: Pending, { changes }: Plan): boolean {
  return isRolling(pending) && changes.length > 0 && changes.every((change) => pending.agreed.has(keyOf(change)))
}

/** Returns true if a rollout or a proposal makes a change of a plan. */
export function overlaps ({ agreed }: Pick<Pending, 'agreed'>, { changes }: Pick<Plan, 'changes'>): boolean {
  return changes.some((change) => agreed.has(keyOf(change)))
}

/** Returns one line for each rollout and proposal that concerns the plan. */
export function describePending (all: Pending[], plan: Plan): string[] {
  return all.flatMap((pending) => {
    const { id, state, contradicted } = pending
    if (state === 'open' && contradicted.length > 0) return `The open proposal ${contradiction(pending)}. To close it, run: changewell proposals reject ${id} (its author: withdraw)`
    if (!isRolling(pending)) return []
    if (contradicted.length > 0) return `Rollout ${contradiction(pending)}. Applying the folder aborts it.`
    if (covers(pending, plan)) return `Rollout ${id} is ${state}, and has all these changes. Applying the folder joins it.`
    return overlaps(pending, plan) ? `Rollout ${id} is ${state}, and has some of these changes. Applying the folder waits for it.` : []
  })
}

/** Aborts the rollouts that contradict the folder. Returns false if one has ended first, which outdates the plan. */
export async function abortContradicting (call: Call, all: Pending[]): Promise<boolean> {
  for (const pending of all.filter(isContradicting)) {
    try {
      await call('POST', `/rollouts/${pending.id}/abort`, { reason: 'a later apply has a folder that contradicts it' })
    } catch (error) {
      if (isRejection(error, 'PROPOSAL_STATE')) return false
      if (!(error instanceof ExplainedError)) throw error
      throw new ExplainedError(`nothing was written. Rollout ${contradiction(pending)}, and its abort has failed: ${error.message}`)
    }
    stderr.write(`Rollout ${contradiction(pending)}, so it was aborted.\n`)
  }
  return true
}

/**
 * A write or a rollout that has started after this command can come from a newer commit, so the command must not take
 * it back.
 *
 * @returns null if the later plan is a part of the earlier one, and no rollout contradicts it
 */
export function overtakenError (earlier: Plan, later: Plan, all: Pending[]): Error | null {
  const textOf = ({ ifSchemas, before, ...change }: PlannedChange): string => `${renderChange(change)}${before?.toString()}`
  const known = new Set(earlier.changes.concat(deferredChangesOf(earlier)).map(textOf))
  const changed = later.changes.filter((change) => !known.has(textOf(change))).map(subjectOf)
  const advice = 'If the folder is still the newest one, run the command again.'
  if (changed.length > 0) {
    return new ExplainedError(`nothing was written, because another client has changed ${escapeLine(shortList(changed))} since this command started. ${advice}`)
  }
  const rollout = all.find((pending) => isContradicting(pending) && !covers(pending, later))
  return rollout === undefined ? null : new ExplainedError(`nothing was written, because the newer rollout ${contradiction(rollout)}. ${advice}`)
}

function contradiction ({ id, contradicted }: Pending): string {
  return `${id} contradicts the folder in ${escapeLine(shortList(contradicted))}`
}
