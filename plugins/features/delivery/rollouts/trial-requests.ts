import type { ProposalRecord } from '../../../../model/proposal-record.ts'
import type { Alarm, ProgramRequests } from '../../../../model/requests.ts'
import type { RequestFacts } from '../../../../model/rollout/facts.ts'
import { pauseFor, type Failure } from '../../../../model/rollout/reasons.ts'
import { quarterOf } from '../../../../model/rollout/waves.ts'
import type { Account } from '../../../../model/traffic/account.ts'
import {
  conclude, isOverdue, raise, termsOf, type Earlier,
} from '../../../../model/traffic/alarm.ts'
import { usualTimes, type Assessment } from '../../../../model/traffic/ledger.ts'
import { currentPickOf, partsOf, type Trial } from '../../../../model/trial.ts'
import type { Member } from '../consumers/members.ts'
import { isProtected } from '../trials/stage-scope.ts'
import type { TrialView } from '../trials/trial-view.ts'
import type { Budget } from './budget.ts'
import type { RolloutContext } from './context.ts'
import {
  alarmProblem, describe, figuresOf, ProgramLedgers, type CountedProgram, type Position,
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
  /** The readers of other tenants must not take the room of protected programs. */
  readonly #protected = new ProgramLedgers()
  readonly #unprotected = new ProgramLedgers()
  /** The results of the last look, by program. */
  #assessments = new Map<CountedProgram, Assessment>()
  /** The trial that the ledgers are about. */
  #part: string | undefined
  /** A second try was due in the last look, but no instance could make it. */
  #lacksInstance = false

  constructor (context: RolloutContext, budget: Budget) {
    this.#context = context
    this.#budget = budget
  }

  /** Call this before the first wave, so that the ledgers know the instances without the change. */
  read (record: ProposalRecord, view: TrialView): void {
    const { database } = this.#context
    if (database.clusterVersion < 6) return
    const { part, trial, now } = view
    if (part !== this.#part) for (const { ledger } of this.#programs) ledger.restart()
    this.#part = part
    const suspects = new Set(Object.values(trial?.alarms ?? {}).flatMap(({ picks }) => picks))
    function positionOf ({ sentTrial, trial: confirmed, pick, probe }: Member): Position {
      const hasChange = partsOf(sentTrial).includes(part!)
      const isStarting = !hasChange && probe?.state === 'starting'
      const isConfirmed = partsOf(confirmed).includes(part!) === hasChange && !isStarting
      return { hasChange, isConfirmed, isSuspect: suspects.has(pick!) }
    }

    const startMsOf = (id: string): number => trial?.alarms?.[id]?.startMs ?? usualTimes.startMs
    // The canary of a repair is judged once it has recovered.
    const judged = new Set(view.judged.map(({ id }) => id))
    this.#assessments = new Map()
    for (const ledgers of [this.#protected, this.#unprotected]) {
      const own = view.programs
        .filter((program) => isProtected(database, program) === (ledgers === this.#protected))
      ledgers.read(own.map(({ members }) => members), now, positionOf, startMsOf)
      this.#assess(record, ledgers.all.filter(({ id }) => judged.has(id)), now)
    }
  }

  /** Reads the counters. Returns the trial after the next step of an alarm, or null. */
  follow (look: RequestLook): Trial | null {
    this.read(look.record, look.view)
    this.#lacksInstance = false
    const trial = look.record.rollout!.trial!
    const alarms = Object.entries(trial.alarms ?? {})
    if (alarms.some(([, { state }]) => state === 'final')) return null
    const raised = this.#raise(trial)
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
    const isSecondTry = doubts.some(({ program }) => alarms.some(([id]) => id === program.id))
    const paused = returning && this.#describe(record, ...returning).reason
    return {
      failure: final ? this.#describe(record, ...final) : null,
      isShared: final?.[1].isShared === true,
      pause: paused ? pauseFor('recovering', `${paused}. ${returnText}`) : null,
      doubt: doubt ? describe(doubt.program, doubt.reason, record).reason : null,
      hasOwnDeadline: (returning !== undefined || isSecondTry) && !this.#lacksInstance,
    }
  }

  figures (record: ProposalRecord, trial = record.rollout!.trial): ProgramRequests[] | undefined {
    return figuresOf(this.#programs, record, (id) => {
      const alarm = trial?.alarms?.[id]
      return alarm?.state === 'returning' || alarm?.state === 'final' ? alarm : undefined
    })
  }

  get #programs (): CountedProgram[] {
    return [...this.#protected.all, ...this.#unprotected.all]
  }

  #assess ({ rollout }: ProposalRecord, programs: CountedProgram[], now: number): void {
    const { stages, expect = [], trial } = rollout!
    const stagesMs = 1000 * stages.reduce((total, { seconds }) => total + seconds, 0)
    for (const program of programs) {
      const terms = termsOf(earlierOf(program, trial), expect, programs.length, stagesMs)
      this.#assessments.set(program, program.ledger.assess(now, terms))
    }
  }

  #raise (trial: Trial): Trial | null {
    const alarms: Record<string, Alarm> = {}
    for (const [program, assessment] of this.#assessments) {
      const earlier = earlierOf(program, trial)
      if (assessment.result !== 'worse' || earlier?.alarm.state === 'returning') continue
      const picks = trial.places[program.id]!.map(currentPickOf)
      alarms[program.id] = raise(assessment, earlier, {
        picks: [...new Set([...earlier?.alarm.picks ?? [], ...picks])],
        at: Math.floor(this.#context.time()),
      })
    }
    return Object.keys(alarms).length === 0 ? null : withAlarms(trial, alarms)
  }

  /** Takes the change from as many instances as the budget allows. */
  #takeBack ({ record, view }: RequestLook, id: string, alarm: Alarm): Trial | null {
    const time = Math.floor(this.#context.time())
    const facts = { suspects: this.#suspectsOf(id), returnedMs: time - alarm.at }
    const rest = this.#budget.fitTakeBack(record, view, id, isOverdue(facts))
    return rest && withAlarms({ ...rest, steps: rest.steps + 1 }, { [id]: { ...alarm, at: time } })
  }

  /** Gives the change to other instances, once the first ones have had their time to recover. */
  #tryAgain ({ record, view, mayWiden }: RequestLook, id: string, alarm: Alarm): Trial | null {
    const trial = record.rollout!.trial!
    const free = view.programs.filter((each) => each.id === id).flatMap((each) => each.free)
    const tried = new Set(alarm.picks)
    const untouched = free.filter(({ pick }) => !tried.has(pick))
    const next = conclude(alarm, {
      suspects: this.#suspectsOf(id),
      untouched: untouched.length,
      now: view.now,
      returnedMs: this.#context.time() - alarm.at,
    })
    if (next === null) return null
    const concluded = withAlarms(trial, { [id]: next })
    if (next.state === 'final') return concluded

    const count = Math.min(alarm.picks.length, quarterOf(free.length))
    const picks = (untouched.length > 0 ? untouched : free).slice(0, count).map(({ pick }) => pick)
    const places = { ...trial.places, [id]: picks }
    const wanted = { ...concluded, places, steps: trial.steps + 1 }
    const mayStart = mayWiden && view.gaps.length === 0
    const started = mayStart ? this.#budget.fitWave(record, view, wanted) : null
    if (started === null) this.#lacksInstance = true
    else for (const program of this.#programs) if (program.id === id) program.ledger.restart()
    return started
  }

  #suspectsOf (id: string): Account[] {
    return this.#programs.filter((each) => each.id === id).flatMap(({ ledger }) => ledger.suspects)
  }

  #describe (record: ProposalRecord, id: string, alarm: Alarm): Failure {
    // The id of a program is that of its tenant, and its name.
    const tenant = this.#context.database.catalog.tenantById(parseInt(id))?.name ?? ''
    return describe({ tenant, name: id.slice(id.indexOf(' ') + 1) }, alarmProblem(alarm), record)
  }
}

const returnText = 'The program gets the earlier values, and then tries the change again'

function earlierOf ({ id, ledger }: CountedProgram, trial: Trial | undefined): Earlier | undefined {
  const alarm = trial?.alarms?.[id]
  return alarm && { alarm, suspects: ledger.suspects }
}

function withAlarms (trial: Trial, alarms: Record<string, Alarm>): Trial {
  return { ...trial, alarms: { ...trial.alarms, ...alarms } }
}
