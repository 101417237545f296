import type { ProposalRecord } from '../../../../model/proposal-record.ts'
import type { Alarm, ProgramRequests } from '../../../../model/requests.ts'
import type { RequestFacts } from '../../../../model/rollout/facts.ts'
import { pauseFor } from '../../../../model/rollout/reasons.ts'
import { quarterOf } from '../../../../model/rollout/waves.ts'
import { conclude, raise, termsOf } from '../../../../model/traffic/alarm.ts'
import type { Assessment, Terms } from '../../../../model/traffic/ledger.ts'
import { currentPickOf, partsOf, type Trial } from '../../../../model/trial.ts'
import type { Member } from '../consumers/members.ts'
import { isProtected } from '../trials/stage-scope.ts'
import type { TrialView } from '../trials/trial-view.ts'
import type { Budget } from './budget.ts'
import type { RolloutContext } from './context.ts'
import {
  alarmProblem, describe, ProgramLedgers, type CountedProgram, type Position,
} from './program-ledgers.ts'

/** The state of one look at a rollout with a trial. */
export interface RequestLook {
  record: ProposalRecord
  view: TrialView
  /** False while a pause or a freeze keeps the change from further instances. */
  mayWiden: boolean
}

/** Judges the trial of one rollout by its requests, and takes its programs through their alarms. */
export class TrialRequests {
  readonly #context: RolloutContext
  readonly #budget: Budget
  readonly #ledgers = new ProgramLedgers()
  /** The results of the last look, by program. */
  #assessments = new Map<CountedProgram, Assessment>()
  /** The trial that the ledgers are about. */
  #part: string | undefined

  constructor (context: RolloutContext, budget: Budget) {
    this.#context = context
    this.#budget = budget
  }

  /** Call this before the first wave, so that the ledgers know the instances without the change. */
  read (record: ProposalRecord, view: TrialView): void {
    const { database } = this.#context
    if (database.clusterVersion < 6) return
    const { part, trial, now } = view
    if (part !== this.#part) for (const { ledger } of this.#ledgers.all) ledger.restart()
    this.#part = part
    const suspects = new Set(Object.values(trial?.alarms ?? {}).flatMap(({ picks }) => picks))
    function positionOf ({ sentTrial, trial: confirmed, pick, probe }: Member): Position {
      const hasChange = partsOf(sentTrial).includes(part!)
      const isStarting = !hasChange && probe?.state === 'starting'
      const isConfirmed = partsOf(confirmed).includes(part!) === hasChange && !isStarting
      return { hasChange, isConfirmed, isSuspect: suspects.has(pick!) }
    }

    // The readers of another tenant must not push a protected program out of the ledgers.
    const programs = view.programs.toSorted((a, b) => (
      Number(isProtected(database, b)) - Number(isProtected(database, a))))
    const termsFor = (id: string): Terms => this.#termsOf(record, trial?.alarms?.[id])
    this.#ledgers.read(programs.flatMap(({ members }) => members), now, positionOf, termsFor)
    // The canary of a repair is judged once it has recovered.
    const judged = new Set(view.judged.map(({ id }) => id))
    this.#assessments = new Map(this.#ledgers.all.filter(({ id }) => judged.has(id))
      .map((program) => [program, program.ledger.assess(now, termsFor(program.id))]))
  }

  /** Reads the counters. Returns the trial after the next step of an alarm, or null. */
  follow (look: RequestLook): Trial | null {
    this.read(look.record, look.view)
    const trial = look.record.rollout!.trial!
    const alarms = Object.entries(trial.alarms ?? {})
    if (alarms.some(([, { state }]) => state === 'final')) return null
    const raised = this.#raise(look)
    if (raised !== null) return raised
    for (const [id, alarm] of alarms.filter(([, { state }]) => state === 'returning')) {
      const hasPlaces = Object.hasOwn(trial.places, id)
      const next = hasPlaces ? this.#takeBack(look, id, alarm) : this.#tryAgain(look, id, alarm)
      if (next !== null) return next
    }
    return null
  }

  facts (record: ProposalRecord, view: TrialView | null): RequestFacts {
    const alarms = Object.entries(record.rollout!.trial?.alarms ?? {})
    const inState = (wanted: Alarm['state']): [string, Alarm] | undefined => (
      alarms.find(([, { state }]) => state === wanted))
    const [final, returning] = [inState('final'), inState('returning')]
    const doubts = [...view === null ? [] : this.#assessments].flatMap(([program, each]) => (
      each.result === 'unknown' ? [{ program, reason: each.reason }] : []))
    const [doubt] = doubts
    const isRetrying = ({ id }: CountedProgram): boolean => (
      record.rollout!.trial?.alarms?.[id]?.state === 'retrying')
    // Gaps keep the second try from starting, and have no time limit.
    const isInAlarm = returning !== undefined || doubts.some(({ program }) => isRetrying(program))
    const paused = returning && this.#describe(record, ...returning).reason
    return {
      failure: final ? this.#describe(record, ...final) : null,
      isShared: final?.[1].isShared === true,
      pause: paused ? pauseFor('recovering', `${paused}. ${returnText}`) : null,
      doubt: doubt ? describe(doubt.program, doubt.reason, record).reason : null,
      hasOwnDeadline: isInAlarm && view?.gaps.length === 0,
    }
  }

  figures (record: ProposalRecord, trial = record.rollout!.trial): ProgramRequests[] | undefined {
    return this.#ledgers.figures(record, (id) => {
      const alarm = trial?.alarms?.[id]
      return alarm?.state === 'returning' || alarm?.state === 'final' ? alarm : undefined
    })
  }

  #raise ({ record, view }: RequestLook): Trial | null {
    const trial = record.rollout!.trial!
    const alarms: Record<string, Alarm> = {}
    for (const [{ id }, assessment] of this.#assessments) {
      const earlier = trial.alarms?.[id]
      if (assessment.result !== 'worse' || earlier?.state === 'returning') continue
      const picks = trial.places[id]!.map(currentPickOf)
      const isShared = view.picked
        .some(({ program, sentTrial }) => program === id && partsOf(sentTrial).length > 1)
      alarms[id] = raise(assessment, earlier, {
        picks: [...new Set([...earlier?.picks ?? [], ...picks])],
        at: Math.floor(this.#context.time()),
        ...isShared && { isShared },
      })
    }
    return Object.keys(alarms).length === 0 ? null : withAlarms(trial, alarms)
  }

  /** Takes the change from as many instances as the budget allows. */
  #takeBack ({ record, view }: RequestLook, id: string, alarm: Alarm): Trial | null {
    const rest = this.#budget.fitTakeBack(record, view, id)
    if (rest === null) return null
    const returned = { ...alarm, at: Math.floor(this.#context.time()) }
    return withAlarms({ ...rest, steps: rest.steps + 1 }, { [id]: returned })
  }

  /** Gives the change to other instances, once the first ones have had their time to recover. */
  #tryAgain ({ record, view, mayWiden }: RequestLook, id: string, alarm: Alarm): Trial | null {
    const trial = record.rollout!.trial!
    const ledger = this.#ledgers.all.find((program) => program.id === id)?.ledger
    const programs = view.programs.filter((program) => program.id === id)
    const free = programs.flatMap((program) => program.free)
    const suspects = new Set(alarm.picks)
    const untouched = free.filter(({ pick }) => !suspects.has(pick))
    const next = conclude(alarm, {
      suspects: ledger?.suspects ?? [],
      untouched: untouched.length,
      now: view.now,
      returnedMs: this.#context.time() - alarm.at,
    })
    if (next === null) return null
    const concluded = withAlarms(trial, { [id]: next })
    if (next.state === 'final') return concluded
    if (!mayWiden || view.gaps.length > 0) return null

    ledger?.restart()
    const count = Math.min(alarm.picks.length, quarterOf(free.length))
    const picks = (untouched.length > 0 ? untouched : free).slice(0, count).map(({ pick }) => pick)
    // Without a well instance, a later wave makes the second try.
    if (picks.length === 0) return concluded
    const places = { ...trial.places, [id]: picks }
    return this.#budget.fitWave(record, view, { ...concluded, places, steps: trial.steps + 1 })
  }

  #termsOf ({ rollout }: ProposalRecord, alarm: Alarm | undefined): Terms {
    const { stages, expect = [] } = rollout!
    const stagesMs = 1000 * stages.reduce((total, { seconds }) => total + seconds, 0)
    return termsOf(alarm, expect, Math.max(1, this.#assessments.size), stagesMs)
  }

  #describe (record: ProposalRecord, id: string, alarm: Alarm): ReturnType<typeof describe> {
    // The id of a program is that of its tenant, and its name.
    const tenant = this.#context.database.catalog.tenantById(parseInt(id))?.name ?? ''
    return describe({ tenant, name: id.slice(id.indexOf(' ') + 1) }, alarmProblem(alarm), record)
  }
}

const returnText = 'The program gets the earlier values, and then tries the change again'

function withAlarms (trial: Trial, alarms: Record<string, Alarm>): Trial {
  return { ...trial, alarms: { ...trial.alarms, ...alarms } }
}
