import type { ProposalRecord } from '../../../../../model/proposal-record.ts'
import { currentStageOf, isTrialStage, type Stage } from '../../../../../model/rollout-record.ts'
import type { LookFacts } from '../../../../../model/rollout/facts.ts'
import { endsStage } from '../../../../../model/rollout/phases.ts'
import type { Timing } from '../../../../../model/verdict/watch.ts'
import type { TrialView } from '../../trials/trial-view.ts'
import type { RolloutContext } from '../context.ts'
import type { Audience } from './audience.ts'
import { RingAudience } from './rings.ts'
import { TrialAudience } from './trial.ts'

/** Both audiences of a rollout, as of one look. */
export class Audiences {
  readonly rings: RingAudience
  /** Null if this look has not asked for the processes. */
  readonly trial: TrialAudience | null
  readonly #record: ProposalRecord

  constructor (context: RolloutContext, record: ProposalRecord, view: TrialView | null) {
    this.rings = new RingAudience(context, record)
    this.trial = view && new TrialAudience(context.database, view, record)
    this.#record = record
  }

  /** @param stage undefined for the processes that have the trial outside of its stages */
  of (stage: Stage | undefined): Audience | null {
    return stage === undefined || isTrialStage(stage) ? this.trial : this.rings
  }

  /** Returns the facts about the consumers. */
  async survey (
    timingOf: (stage: Stage | undefined) => Timing
  ): Promise<Pick<LookFacts, 'judged' | 'setback' | 'nextWave'>> {
    const judged = await this.rings.judge(timingOf)
    if (this.trial !== null) judged.push(...this.trial.judge(timingOf))

    // The trial is the last one, and it can have a setback without a bad verdict.
    const decisive = judged.find(({ verdict }) => endsStage(verdict)) ?? judged.at(-1)
    const setback = decisive && this.of(decisive.stage)!.setbackOf(decisive)

    const current = currentStageOf(this.#record.rollout!)
    const nextWave = current && this.of(current)?.widen(current)
    return { judged, setback: setback ?? null, nextWave: nextWave ?? null }
  }
}
