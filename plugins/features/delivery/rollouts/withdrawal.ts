import { withdrawalStartOf, type ProposalRecord } from '../../../../model/proposal-record.ts'
import { withoutPlaces } from '../../../../model/rollout-record.ts'
import { partsOf, picksOf, type Trial } from '../../../../model/trial.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import type { Member } from '../consumers/members.ts'
import { assertApplied, stepWrite } from '../proposals/step-writes.ts'
import { isRunning, type ReachedProgram, type Unit } from '../trials/programs.ts'
import { canHideWrite } from '../trials/effects.ts'
import type { TrialView } from '../trials/trial-view.ts'
import type { Budget } from './budget.ts'
import type { RolloutContext } from './context.ts'
import { exposureOf, secondsSinceStart } from './exposure.ts'

/** Most processes confirm at once, so the interval between two looks grows after each wave. */
const lookMs = { min: 250, max: 2000 }

/** After this time, all remaining processes return together. */
const withdrawalMsMax = 600_000

/** Takes the trial of a failed attempt from its processes, under the leader of one term. */
export class WithdrawalRun {
  readonly #context: RolloutContext
  readonly #term: number
  readonly #budget: Budget
  #lookAt = 0
  #waveAt: number

  constructor (context: RolloutContext, term: number, budget: Budget) {
    this.#context = context
    this.#term = term
    this.#budget = budget
    this.#waveAt = context.now()
  }

  isDue (): boolean {
    return this.#context.now() >= this.#lookAt
  }

  /** @throws the error of a read or a write. A later call tries again. */
  async look (record: ProposalRecord): Promise<void> {
    const { now, time, propose } = this.#context
    this.#lookAt = now() + Math.min(lookMs.max, lookMs.min + (now() - this.#waveAt) / 8)
    const stored = record.rollout!.withdrawal!
    const view = await this.#mustEnd(record) ? null : await this.#viewOf(record)
    const rest = view && this.#budget.fitReturn(record, view, duePicksOf(stored, view))
    const left = picksOf(rest ?? undefined).size
    const known = record.rollout!.exposure
    // An abort does not wait for the other nodes, so the first look counts the instances.
    const isUncounted = known === undefined && record.state === 'aborted' && view !== null
    const counted = isUncounted ? exposureOf(record, view, time()) : undefined
    const isUnchanged = left > 0 && rest === stored
    if (isUnchanged && counted === undefined) return

    this.#waveAt = now()
    this.#lookAt = now() + lookMs.min
    const rollout = withoutPlaces(record.rollout!)
    if (left > 0) rollout.withdrawal = isUnchanged ? stored : { ...rest!, steps: stored.steps + 1 }
    const exposure = known ?? counted
    if (exposure) rollout.exposure = { ...exposure, seconds: secondsSinceStart(stored, time()) }
    const transition = { state: record.state, rollout, term: this.#term }
    assertApplied(await propose(stepWrite(record, transition)))
  }

  async #mustEnd (record: ProposalRecord): Promise<boolean> {
    const { id, rollout } = record
    const { database, time } = this.#context
    // No node of a restored cluster serves the trial.
    if (rollout!.clusterId !== database.clusterId) return true
    if (time() >= withdrawalStartOf(record).timestamp + withdrawalMsMax) return true
    return await canHideWrite(database, await readProposalContent(database.store, id))
  }

  #viewOf (record: ProposalRecord): Promise<TrialView> {
    const rollout = { ...withoutPlaces(record.rollout!), trial: record.rollout!.withdrawal! }
    return this.#context.viewTrial({ ...record, rollout })
  }
}

/** Returns the picks that lose the trial at once, because their restart does no further harm. */
function duePicksOf (trial: Trial, { programs, gaps, part }: TrialView): Set<string> {
  const hasGaps = gaps.length > 0
  // A process that seems gone may be on a node about which nothing is known.
  const due = hasGaps ? new Set<string>() : picksOf(trial)
  for (const program of programs) {
    const isBroken = isMostlyBroken(program, part!)
    for (const { unit } of program.places) {
      if (unit === undefined || unit.head.end?.how === 'missing') continue
      if (isBroken || !runsWith(unit, part!)) due.add(unit.pick)
      else due.delete(unit.pick)
    }
  }
  return due
}

/** Most processes have failed with the values, so the others probably will. */
function isMostlyBroken ({ places, free, untried }: ReachedProgram, part: string): boolean {
  const broken = places.filter(({ unit }) => unit !== undefined && hasFailed(unit.head, part))
  return 2 * broken.length > places.length + free.length + untried.length
}

function runsWith (unit: Unit, part: string): boolean {
  const running = unit.members.filter(({ end }) => end === undefined)
  const isWell = (member: Member): boolean => (
    partsOf(member.trial).includes(part) && !hasFailed(member, part))
  return isRunning(unit) && running.every(isWell)
}

function hasFailed ({ end, refused, probe }: Member, part: string): boolean {
  if (end !== undefined) return end.how === 'lost' || end.how === 'failed'
  return refused.includes(part) || probe?.state === 'unready'
}
