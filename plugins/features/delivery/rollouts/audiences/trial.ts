import { groupBy } from '../../../../../lib/group-by.ts'
import { isWithin, parentOf } from '../../../../../model/names.ts'
import type { ProposalRecord } from '../../../../../model/proposal-record.ts'
import {
  currentStageOf, isTrialStage, labelOf, withCurrentStage, type HealthTarget, type Rollout,
  type Stage,
} from '../../../../../model/rollout-record.ts'
import type { Advance, Judged, Setback } from '../../../../../model/rollout/facts.ts'
import {
  failureOf, pauseFor, pauseForGaps, type Failure, type Pause,
} from '../../../../../model/rollout/reasons.ts'
import type { Timing } from '../../../../../model/verdict/watch.ts'
import type { Database } from '../../../../../storage/database/database.ts'
import type { Member } from '../../consumers/members.ts'
import { findDoubtful, hasRecovered } from '../../trials/outliers.ts'
import { Outlook } from '../../trials/outlook.ts'
import { countSpares, type ReachedProgram } from '../../trials/programs.ts'
import { setbackOf } from '../../trials/setbacks.ts'
import { cheapProgramsOf, programsOfStage } from '../../trials/stage-scope.ts'
import type { TrialView } from '../../trials/trial-view.ts'
import { widenTrial, type Widening } from '../../trials/widen-trial.ts'
import { isUnderWay } from '../overlap.ts'
import { healthTargetOf, type Audience, type StageStart } from './audience.ts'

/** The first start, a second attempt, and a repetition. */
const stageStartsMax = 3

/** The processes that the leader picks. They have the values while the record names them. */
export class TrialAudience implements Audience {
  readonly #database: Database
  readonly #view: TrialView
  readonly #record: ProposalRecord
  readonly #rollout: Rollout
  readonly #cheap: ReadonlySet<ReachedProgram>

  constructor (database: Database, view: TrialView, record: ProposalRecord) {
    this.#cheap = cheapProgramsOf(database, view)
    this.#database = database
    this.#view = view
    this.#record = record
    this.#rollout = record.rollout!
  }

  async start (stage: Stage): Promise<StageStart | null> {
    const wave = this.#nextWave(this.#rollout, stage)
    const advance = wave ?? { rollout: this.#rollout }
    const { trial } = advance.rollout
    if (trial === undefined) return null
    // The places of earlier stages count, unless the stage is only for other tenants.
    const isWithoutProcess = stage.group !== undefined && wave === null && !this.#hasPlaces(stage)
    if (isWithoutProcess) return null
    return { ...advance, rollout: { ...advance.rollout, trial: { ...trial, moved: [] } }, stage }
  }

  widen (stage: Stage): Advance | null {
    // A stage that bakes gets no more processes, unless other writes have taken the values out of
    // the trials of all that it has.
    const isTried = this.#view.programs.some(({ places }) => places.length > 0)
    if (stage.state === 'baking' && isTried) return null
    const confirming = withCurrentStage(this.#rollout, { bakedMs: 0, state: 'confirming' })
    return this.#nextWave(confirming, stage)
  }

  /** All stages with a percentage share one trial, so it has one verdict. */
  judge (timingOf: (stage: Stage | undefined) => Timing): Judged[] {
    const current = currentStageOf(this.#rollout)
    const stage = current !== undefined && isTrialStage(current) ? current : undefined
    const { programs, judged, part, now } = this.#view
    const isRepairing = programs.some((each) => each.isRepairing && each.places.length > 0)
    const returned = programs.flatMap((program) => program.returned).map(({ head }) => head)
    const recovered = returned.find((member) => hasRecovered(member, part!))
    const [doubtful] = judged.flatMap((program) => findDoubtful(program, now) ?? [])
    return [{
      verdict: this.#view.judge(timingOf(stage)),
      stage,
      isEmpty: false,
      habits: [],
      repair: isRepairing ? this.outlookOf(this.#rollout).findPause() : null,
      outlier: this.#describe(recovered, 'was unready until it got the earlier values again'),
      doubt: this.#describe(doubtful, 'has failed soon after its wave')?.reason ?? null,
    }]
  }

  setbackOf ({ verdict }: Judged): Setback | null {
    return setbackOf(this.#view, verdict)
  }

  async healthTargets (stage: Stage): Promise<HealthTarget[]> {
    const picked = this.#view.picked.filter(({ tenantId }) => this.#isFor(stage, tenantId))
    const byTenant = groupBy(picked, ({ tenant }) => tenant)
    return [...byTenant].map(([tenant, instances]) => healthTargetOf(stage, tenant, instances))
  }

  /** Plans the next wave of the processes that no stage has reached. */
  widenRest (goal: 'rest' | 'newcomers'): Widening {
    const hasPassed = this.#rollout.stages.some(({ state }) => state === 'passed')
    return widenTrial(this.#view, goal, { cheap: this.#cheap, hasPassed })
  }

  /** Returns a reason why no stage, no wave and no last write may start now. */
  findObstacle (): Pause | null {
    const { gaps } = this.#view
    // A program whose processes are unknown for the moment would get no canary.
    if (gaps.length > 0) return pauseForGaps(gaps)
    const atStart = isUnderWay(this.#record) ? null : this.#findObstacleToStart()
    return atStart ?? this.outlookOf(this.#rollout).findPause()
  }

  outlookOf (rollout: Rollout): Outlook {
    return new Outlook(this.#database, this.#view, rollout)
  }

  /**
   * Returns true if a stage has ended without a protected program that can try the values now.
   * A program that comes and goes must not repeat it for ever.
   */
  mustRepeat (stage: Stage): boolean {
    const starts = this.#record.events
      .filter(({ type, ring }) => type === 'stage-started' && ring === labelOf(stage))
    if (!isTrialStage(stage) || starts.length >= stageStartsMax) return false
    const own = this.#view.programs.filter((program) => (
      !this.#cheap.has(program) && this.#isFor(stage, program.sample.tenantId)))
    const missed = own.filter(({ places }) => places.length === 0)
    // A single process takes part in a stage only if no other program does.
    const sizeMin = missed.length === own.length ? 1 : 2
    return missed.some(({ free }) => free.length >= sizeMin || countSpares(free) > 0)
  }

  /** Describes a process for the record. */
  #describe (member: Member | undefined, problem: string): Failure | null {
    if (member === undefined) return null
    const suspects = { count: 1, instances: [{ ...member, problem }] }
    return failureOf({ suspects, summary: '' }, this.#record)
  }

  #findObstacleToStart (): Pause | null {
    const lacking = this.#view.lacking(this.#rollout.retry?.awaits)
    if (lacking !== undefined) {
      const name = lacking.slice(lacking.indexOf(' ') + 1)
      const reason = `the second attempt waits until the instances of ${name} are back`
      return pauseFor('recovering', reason)
    }
    const untested = this.#findUntestedTenant()
    if (untested === undefined) return null
    const reason = `no ring of ${untested} has an instance, and its own do not accept trials`
    return pauseFor('no-consumers', reason)
  }

  /** Finds a changed tenant that would pass only because the ring of another one has a consumer. */
  #findUntestedTenant (): string | undefined {
    const rings = this.#rollout.stages.flatMap((stage) => stage.rings.map(({ name }) => name))
    const running = this.#view.programs
      .filter(({ free, untried }) => free.length + untried.length > 0)
    const used = rings.filter((ring) => running.some(({ sample }) => isWithin(sample.tenant, ring)))
    if (used.length === 0) return undefined
    const tested = new Set(used.map(parentOf))
    const changed = rings.map(parentOf).filter((tenant) => this.#record.tenants.includes(tenant))
    const untested = new Set(changed.filter((tenant) => !tested.has(tenant)))
    const found = running
      .find((program) => untested.has(program.sample.tenant) && refusesTrials(program))
    return found?.sample.tenant
  }

  #nextWave (rollout: Rollout, stage: Stage): Advance | null {
    const cheap = this.#cheap
    const included = programsOfStage(this.#view, stage, this.#rollout.stages, cheap)
    const next = widenTrial(this.#view, stage.percent!, { cheap, included })
    // A limit also stops the waves of the rest, and the event of the last write names it.
    if (next.type !== 'wave') return null
    return { rollout: { ...rollout, trial: next.trial }, wave: next.wave }
  }

  #hasPlaces (stage: Stage): boolean {
    return this.#view.programs.some(({ sample, places }) => (
      places.length > 0 && this.#isFor(stage, sample.tenantId)))
  }

  #isFor (stage: Stage, tenant: number): boolean {
    return this.#view.isOf(stage, this.#rollout.stages, tenant)
  }
}

function refusesTrials ({ free, untried }: ReachedProgram): boolean {
  return free.length === 0 && untried.some(({ cause }) => cause === 'library')
}
