import { gapsOf, type ConsumerList } from '../../../../../model/consumer.ts'
import { isWithin } from '../../../../../model/names.ts'
import type { ProposalContent, ProposalRecord } from '../../../../../model/proposal-record.ts'
import type { HealthCheck, HealthTarget, Stage } from '../../../../../model/rollout-record.ts'
import type { Judged, Setback } from '../../../../../model/rollout/facts.ts'
import { endsStage } from '../../../../../model/rollout/phases.ts'
import { pauseForGaps, type Pause } from '../../../../../model/rollout/reasons.ts'
import type { VerdictCause } from '../../../../../model/verdict/types.ts'
import type { Timing } from '../../../../../model/verdict/watch.ts'
import { ownerOfProposal } from '../../../../../storage/rows/proposals.ts'
import { scopeOf } from '../../consumers/inquiries.ts'
import { planOverrides } from '../../proposals/stages.ts'
import type { RolloutContext } from '../context.ts'
import { coverageOf } from '../coverage.ts'
import { namesInstances } from '../health-urls.ts'
import { canBlameOther } from '../overlap.ts'
import { ringStagesOf, stageQuery } from '../queries.ts'
import { healthTargetOf, type Audience, type StageStart } from './audience.ts'

/** A ring without its consumers has one of these causes. */
const emptiedCauses: ReadonlyArray<VerdictCause | undefined> = ['ended', 'too-few', 'vanished']

/** The consumers of the rings. The values are overrides, which the state machine deletes. */
export class RingAudience implements Audience {
  readonly #context: RolloutContext
  readonly #record: ProposalRecord

  constructor (context: RolloutContext, record: ProposalRecord) {
    this.#context = context
    this.#record = record
  }

  async start (stage: Stage, content: ProposalContent): Promise<StageStart | Pause | null> {
    const { database } = this.#context
    const rollout = this.#record.rollout!
    const overrides = await planOverrides(database, content, stage, rollout.lease)
    const list = await this.#listConsumers(stage.rings)
    const { hasReader, gap } = coverageOf(list.consumers, overrides)
    if (!hasReader) {
      const gaps = gapsOf(list)
      return gaps.length > 0 ? pauseForGaps(gaps) : null
    }
    const pathOf = (tenant: string): readonly number[] => (
      database.catalog.tenantByName(tenant)?.path ?? [])
    const read = new Set(list.consumers.flatMap(({ tenant }) => pathOf(tenant)))
    const rings = stage.rings.map(({ id, name }): Stage['rings'][number] => (
      read.has(id) ? { id, name } : { id, name, isIdle: true }))
    return { rollout, overrides, stage: { ...stage, rings }, gap }
  }

  /** All consumers of a ring get the values at once. */
  widen (): null {
    return null
  }

  async judge (timingOf: (stage: Stage) => Timing): Promise<Judged[]> {
    const { database, judge } = this.#context
    const record = this.#record
    const judged: Judged[] = []
    for (const stage of ringStagesOf(record)) {
      const query = { ...stageQuery(database.catalog, record, stage), ...timingOf(stage) }
      const verdict = await judge(ownerOfProposal(record), query)
      // The consumers of a ring may leave after its stage.
      if (stage.state === 'passed' && emptiedCauses.includes(verdict.cause)) continue
      const isEmpty = verdict.expected === 0 && verdict.ignored.count === 0
      judged.push({ verdict, stage, isEmpty, habits: verdict.habits })
    }
    return judged
  }

  setbackOf ({ verdict, stage }: Judged): Setback | null {
    const namesTheWrite = verdict.cause === 'rejected' || verdict.cause === 'failed'
    if (!endsStage(verdict) || namesTheWrite) return null
    if (!canBlameOther(this.#context.database, this.#record, stage!)) return null
    return { verdict, explanation: 'another rollout can be the cause', isAlone: true }
  }

  async healthTargets (stage: Stage, check: HealthCheck): Promise<HealthTarget[]> {
    // The monitoring knows nothing about a ring without consumers.
    const rings = stage.rings.filter(({ isIdle }) => !isIdle)
    const consumers = namesInstances(check) ? (await this.#listConsumers(rings)).consumers : []
    const running = consumers.filter(({ state }) => state !== 'silent' && state !== 'failed')
    return rings.map(({ name }) => {
      const own = running.filter(({ tenant }) => isWithin(tenant, name))
      return healthTargetOf(stage, name, own)
    })
  }

  #listConsumers (rings: Stage['rings']): Promise<ConsumerList> {
    const { database, listConsumers } = this.#context
    const scope = scopeOf(database.catalog, rings.map(({ id }) => id))
    return listConsumers(ownerOfProposal(this.#record), scope)
  }
}
