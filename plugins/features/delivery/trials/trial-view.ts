import { isDeepStrictEqual } from 'node:util'
import { groupBy } from '../../../../lib/group-by.ts'
import type { Protection } from '../../../../model/protection.ts'
import { isStageOf, type Retry, type Stage } from '../../../../model/rollout-record.ts'
import { partsOf, trialPartOf, type Trial } from '../../../../model/trial.ts'
import { judge } from '../../../../model/verdict/judge.ts'
import type { Baseline, Process, Verdict } from '../../../../model/verdict/types.ts'
import type { Timing } from '../../../../model/verdict/watch.ts'
import type { Member, Members } from '../consumers/members.ts'
import { staysUnwell, unreadyOutliersOf } from './outliers.ts'
import {
  reachedProgramsOf, isRunning, type ReachedProgram, type Reached, type TrialPlace, type Unit,
} from './programs.ts'
import { awaitVictims, continueRepair, fillWithSuccessors, moveTrial } from './succession.ts'

export interface WriteFacts {
  /** The names of the changed tenants. */
  tenants: string[]
  /** Those with stages that the write reaches. */
  protections: Protection[]
  /** The start of the rollout on the clock of the members. Before it, the present. */
  startedAt: number
  /** The processes that have the change through the overrides of a ring. */
  staged: Member[]
  /** The processes that get a sealed value which they cannot open. */
  unopened: ReadonlySet<Member>
  /** Those that get a value for which their own protection requires a trial. */
  required: ReadonlySet<Member>
}

export interface TrialFacts extends Members, Reached {
  /** The time of the cluster at `now`. */
  time: number
  /** Returns the ids from the top level down to a tenant. Only stages with a group need it. */
  pathOf?: (tenant: number) => readonly number[]
  write: WriteFacts
}

/** By program and owner. */
export type Baselines = Map<string, ReachedProgram['baseline']>

/** A younger process can be about to replace another one, so a retry does not count it. */
const overlapMs = 10_000

/**
 * The processes that one rollout reaches, at one moment. Has no clock and no network, so
 * simulations can run it.
 */
export class TrialView {
  readonly programs: ReachedProgram[]
  /** Those of `write.staged`. They need no trial. */
  readonly stagedPrograms: ReachedProgram[]
  readonly write: WriteFacts
  /** The leader sets it if canaries can recently have lost the cluster for another cause. */
  hadOutage = false
  /** Sentences that say why processes can be absent from `programs`. */
  readonly gaps: string[]
  /** The id of this rollout in the trials of its processes. Undefined before the first wave. */
  readonly part: string | undefined
  readonly #facts: TrialFacts
  /** The start of the trial on the clock of the members. Before the first wave, the present. */
  readonly #startedAt: number
  /** Undefined before the first wave. Includes the changes of the places. */
  #trial: Trial | undefined

  constructor (rollout: number, trial: Trial | undefined, facts: TrialFacts) {
    // The trial has a time of the cluster, and the members have another clock.
    const ageMs = trial === undefined ? 0 : Math.max(0, facts.time - trial.startedAt)
    this.#facts = facts
    this.#trial = trial
    this.#startedAt = facts.now - ageMs
    this.gaps = facts.gaps
    this.part = trial && trialPartOf(rollout, trial)
    this.programs = reachedProgramsOf(facts, trial, this.#startedAt)
    this.write = facts.write
    const staged = { ...facts, members: facts.write.staged }
    this.stagedPrograms = reachedProgramsOf(staged, undefined, facts.now)
    for (const program of this.judged) {
      // After a move, the next loss is evidence enough.
      if (!trial!.moved.includes(program.id)) awaitVictims(program, this.part!, facts.now)
    }
  }

  /** The programs whose canaries count for the verdict. */
  get judged (): ReachedProgram[] {
    return this.programs.filter((program) => hasPlaces(program) && !program.isRepairing)
  }

  /**
   * Returns the trial after new processes have taken the empty places, or null if none has. Call
   * this first, because it changes `programs`.
   */
  fillPlaces (): Trial | null {
    if (this.#trial === undefined) return null
    let isChanged = false
    for (const program of this.programs.filter(hasPlaces)) {
      const isFilled = program.isRepairing
        ? continueRepair(program, this.part!)
        : fillWithSuccessors(program, this.part!, this.#startedAt, this.now)
      if (isFilled) isChanged = true
    }
    if (!isChanged) return null
    this.#trial = this.trialWith(this.programs)
    return this.#trial
  }

  /**
   * Like `fillPlaces`, and after it. Gives the earlier values to the outliers, and forgets those
   * that do not recover with them.
   */
  returnOutliers (): Trial | null {
    const { time, now } = this.#facts
    const earlier = this.#trial?.returned ?? {}
    const returned: Record<string, number> = {}
    for (const program of this.programs) {
      const outliers = unreadyOutliersOf(program, this.part!, now)
        .filter(({ unit }) => partsOf(unit!.head.sentTrial).length === 1)
      const kept = program.returned
        .filter(({ pick, head }) => !staysUnwell(head, time - earlier[pick]!))
      program.places = program.places.filter((place) => !outliers.includes(place))
      program.returned = [...kept, ...outliers.map(({ unit }) => unit!)]
      for (const { pick } of program.returned) returned[pick] = earlier[pick] ?? Math.floor(time)
    }
    if (isDeepStrictEqual(returned, earlier)) return null
    this.#trial = { ...this.trialWith(this.programs), returned }
    return this.#trial
  }

  /** Like `fillPlaces`, and after it, but with processes that the trial would restart. */
  movePlaces (): Trial | null {
    // A process that seems gone may be on a node about which nothing is known.
    if (this.#trial === undefined || this.gaps.length > 0) return null
    const moved = [...this.#trial.moved]
    for (const program of this.judged) {
      const moves = moved.filter((id) => id === program.id).length
      if (moveTrial(program, moves, this.#facts.now)) moved.push(program.id)
    }
    if (moved.length === this.#trial.moved.length) return null
    this.#trial = { ...this.trialWith(this.programs), moved }
    return this.#trial
  }

  /**
   * Restores the habits that an earlier view has found, because the rosters forget old processes.
   * Returns the habits for the next view.
   */
  keepBaselines (earlier: Baselines): Baselines {
    const habits: Baselines = new Map()
    for (const program of this.programs.filter(hasPlaces)) {
      const key = JSON.stringify([program.id, program.sample.owner])
      if (program.baseline.lifeMs === undefined) {
        program.baseline = earlier.get(key) ?? program.baseline
      }
      habits.set(key, program.baseline)
    }
    return habits
  }

  /** Returns true if one of the stages of a rollout is for the readers of a tenant. */
  isOf (stage: Stage, stages: readonly Stage[], tenant: number): boolean {
    return stage.group === undefined || isStageOf(stage, stages, this.#facts.pathOf!(tenant))
  }

  /** Judges the processes that have, or have had, the trial. */
  judge (rules: Timing, tried = this.judged): Verdict {
    const processes: Process[] = []
    const habits: Baseline[] = []
    for (const [at, program] of tried.entries()) {
      // The processes are already grouped by owner, so each group needs an id of its own.
      const id = String(at)
      habits.push({ ...program.baseline, program: id })
      for (const place of program.places) processes.push(...this.#processesOf(program, place, id))
    }
    const { now, gaps, isReturning = false } = this.#facts
    const facts = { now, writtenAt: this.#startedAt, isRepeat: false, processes, gaps, isReturning }
    return judge(facts, { ...rules, habits })
  }

  /** Returns a program that has fewer well processes than a retry needs, or undefined. */
  lacking (awaits: Retry['awaits'] = {}): string | undefined {
    const byId = groupBy(this.programs, ({ id }) => id)
    const settledBefore = this.#facts.now - overlapMs
    for (const [id, needed] of Object.entries(awaits)) {
      const programs = byId.get(id) ?? []
      const free = programs.flatMap((program) => program.free)
      const settled = free.filter(({ head }) => head.startedAt < settledBefore)
      if (settled.length < needed) return id
    }
    return undefined
  }

  /** Undefined before the first wave. Includes the changes of `fillPlaces` and `movePlaces`. */
  get trial (): Trial | undefined {
    return this.#trial
  }

  /** The present on the clock of the members. */
  get now (): number {
    return this.#facts.now
  }

  /** True if processes may run that this view lacks, such as those of a node that is down. */
  get isIncomplete (): boolean {
    return this.gaps.length > 0 || this.#facts.members.some(({ end }) => end?.how === 'missing')
  }

  /** The running processes that have the trial. */
  get picked (): Member[] {
    const places = this.programs.flatMap((program) => program.places)
    const members = places.flatMap(({ unit }) => unit?.members ?? [])
    return members.filter(({ end }) => end === undefined)
  }

  /** Returns the next step of the trial. All other programs keep their stored places. */
  trialWith (programs: ReachedProgram[]): Trial {
    const { repairing: earlier, ...trial } = this.#trial ?? emptyTrial()
    const places = { ...trial.places }
    for (const [id, groups] of groupBy(programs, (program) => program.id)) {
      const ownPlaces = groups.flatMap((program) => program.places)
      if (ownPlaces.length === 0) delete places[id]
      else places[id] = ownPlaces.map(({ picks }) => picks.join(' '))
    }
    const repairing = programs.find((program) => program.isRepairing && hasPlaces(program))?.id
    return { ...trial, steps: trial.steps + 1, places, ...repairing && { repairing } }
  }

  /** Returns the processes of a place as the verdict must see them. */
  #processesOf (program: ReachedProgram, { picks }: TrialPlace, programId: string): Process[] {
    const { units, isScaledToZero } = program
    const processes: Process[] = []
    for (const [at, pick] of picks.entries()) {
      const unit = units.get(pick)
      if (unit === undefined) continue
      // It was replaced while it reconnected, and has the committed values again.
      const isReplaced = at < picks.length - 1
      if (isReplaced && isRunning(unit)) continue

      const pickedAt = this.#pickedAt(unit)
      for (const member of unit.members) {
        const hasEndedBefore = member.end !== undefined && member.end.at < pickedAt
        if (hasEndedBefore) continue
        processes.push({
          ...member,
          program: programId,
          owner: '',
          end: isScaledToZero && member.end ? { ...member.end, by: 'request' } : member.end,
          startedAt: this.#startInPlace(member, pickedAt, at === 0),
          wasUnwell: false,
          values: this.#valuesOf(member),
        })
      }
    }
    return processes
  }

  /** Returns when a unit got a trial. If it got none, returns its end or the present. */
  #pickedAt ({ head, members }: Unit): number {
    let pickedAt = head.end?.at ?? this.#facts.now
    for (const { trialAt } of members) {
      if (trialAt !== undefined) pickedAt = Math.min(pickedAt, trialAt)
    }
    return pickedAt
  }

  /** Returns the start of a process for the verdict, which takes the trial for a write. */
  #startInPlace ({ startedAt }: Member, pickedAt: number, isFirstPick: boolean): number {
    // It has had the trial from its start.
    if (startedAt > pickedAt) return startedAt
    // The first process of a place must count as running at the time of the write, in any wave.
    if (isFirstPick) return Math.min(startedAt, this.#startedAt)
    // A later one must count as the successor, even if it has been running for long.
    return pickedAt
  }

  #valuesOf ({ refused, trial, rejected, end, lacksStream }: Member): Process['values'] {
    if (refused.includes(this.part!)) return 'rejected'
    // It may have crashed between its first report and its stream, or a late report may hide the
    // cut of that stream.
    if (end === undefined && lacksStream === true) return 'late'
    // A later write may be bad only together with the trial.
    const rejectsCommittedValues = rejected !== undefined && refused.length === 0
    if (rejectsCommittedValues) return 'late'
    const hasConfirmed = partsOf(trial).includes(this.part!)
    return hasConfirmed ? 'applied' : 'late'
  }
}

/** The state machine fills in `revision` and `startedAt`. */
function emptyTrial (): Trial {
  return { revision: 0, startedAt: 0, steps: 0, waves: 0, places: {}, moved: [] }
}

function hasPlaces ({ places }: ReachedProgram): boolean {
  return places.length > 0
}
