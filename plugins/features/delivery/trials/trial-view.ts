import { groupBy } from '../../../../lib/group-by.ts'
import { isStageOf, type Retry, type Stage } from '../../../../model/rollout-record.ts'
import type { Setback } from '../../../../model/rollout/facts.ts'
import { partsOf, trialPartOf, type Trial } from '../../../../model/trial.ts'
import { judge } from '../../../../model/verdict/judge.ts'
import type { Findings, Baseline, Process, Verdict } from '../../../../model/verdict/types.ts'
import type { Timing } from '../../../../model/verdict/watch.ts'
import type { Member, Members } from '../consumers/members.ts'
import {
  reachedProgramsOf, isRunning, type ReachedProgram, type Reached, type TrialPlace, type Unit,
} from './programs.ts'
import { fillWithSuccessors, hasLeft, isAbandoned, moveTrial, showsHarm } from './succession.ts'

export interface TrialFacts extends Members, Reached {
  /** The time of the cluster at `now`. */
  time: number
  /** Returns the ids from the top level down to a tenant. Only stages with a group need it. */
  pathOf?: (tenant: number) => readonly number[]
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
  }

  /**
   * Returns the trial after new processes have taken the empty places, or null if none has. Call
   * this first, because it changes `programs`.
   */
  fillPlaces (): Trial | null {
    if (this.#trial === undefined) return null
    let isChanged = false
    for (const program of this.programs) {
      if (fillWithSuccessors(program, this.#startedAt)) isChanged = true
    }
    if (!isChanged) return null
    this.#trial = this.trialWith(this.programs)
    return this.#trial
  }

  /** Like `fillPlaces`, and after it, but with processes that the trial would restart. */
  movePlaces (): Trial | null {
    // A process that seems gone may be on a node about which nothing is known.
    if (this.#trial === undefined || this.gaps.length > 0) return null
    const moved = [...this.#trial.moved]
    for (const program of this.programs) {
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
  judge (rules: Timing, tried = this.programs.filter(hasPlaces)): Verdict {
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

  /**
   * Returns null unless a failure can have another cause than the values, or a program has lost
   * its canaries.
   */
  setbackOf (verdict: Verdict): Setback | null {
    const { now } = this.#facts
    const isBad = verdict.result === 'bad'
    const tried = this.programs.filter(hasPlaces)
    const isSuspect = (program: ReachedProgram): boolean => (
      this.judge({ bakeMs: 0, watchedMs: 0 }, [program]).result === 'bad')
    const suspects = isBad ? tried.filter(isSuspect) : []

    if (isBad && suspects.every((program) => this.#sharesBlame(program))) {
      const explanation = 'another rollout can be the cause'
      return { verdict, explanation, isAlone: true, awaits: awaitsOf(suspects, now) }
    }

    // A process has reported the problem itself, so the ends of others are no excuse.
    if (verdict.cause === 'rejected' || verdict.cause === 'failed') return null

    if (isBad && suspects.every(({ isDisturbed }) => isDisturbed)) {
      const explanation = 'instances without the values have failed too'
      return { verdict, explanation, awaits: awaitsOf(suspects, now) }
    }

    // A crash loop is no accident, and neither is an instance that stays unready.
    if (verdict.cause === 'restarts' || verdict.cause === 'unready') return null

    const emptied = this.#emptiedPrograms()
    const canRetry = (program: ReachedProgram): boolean => (
      emptied.includes(program) && this.#canBeAccident(program))
    if (emptied.length === 0 || !suspects.every(canRetry)) return null

    // A stage continues without the programs that have ended normally, while it has another one.
    const awaited = emptied
      .filter((program) => suspects.includes(program) || !hasEndedNormally(program))
    if (awaited.length === 0 && emptied.length < tried.length) return null
    return {
      verdict: { ...verdict, suspects: endedCanaryOf(awaited[0] ?? emptied[0]!) },
      explanation: 'no other instance can take its place',
      awaits: awaitsOf(awaited, now),
    }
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
    const trial = this.#trial ?? emptyTrial()
    const places = { ...trial.places }
    for (const [id, groups] of groupBy(programs, (program) => program.id)) {
      const ownPlaces = groups.flatMap((program) => program.places)
      if (ownPlaces.length === 0) delete places[id]
      else places[id] = ownPlaces.map(({ picks }) => picks.join(' '))
    }
    return { ...trial, steps: trial.steps + 1, places }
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

  /** Returns true if each failure of a program came with the trial of another rollout. */
  #sharesBlame ({ places, units }: ReachedProgram): boolean {
    const picks = places.flatMap((place) => place.picks)
    const members = picks.flatMap((pick) => units.get(pick)?.members ?? [])
    const refusing = members.filter(({ refused }) => refused.includes(this.part!))
    if (refusing.length > 0) return refusing.every(({ refused }) => refused.length > 1)
    const failed = members.filter(({ end, probe }) => end ?? probe?.state === 'unready')
    return failed.some(({ sentTrial }) => partsOf(sentTrial).some((part) => part !== this.part))
  }

  /** Returns the programs that have lost all their canaries. */
  #emptiedPrograms (): ReachedProgram[] {
    // A process that seems gone may be on a node about which nothing is known.
    if (this.gaps.length > 0) return []
    const isEmpty = (place: TrialPlace): boolean => isAbandoned(place, this.#facts.now)
    return this.programs.filter((program) => hasPlaces(program) && program.places.every(isEmpty))
  }

  /** Returns true if a program can have lost its canaries by accident, and had no move yet. */
  #canBeAccident (program: ReachedProgram): boolean {
    return !showsHarm(program, this.#facts.now) && !this.#trial!.moved.includes(program.id)
  }
}

/** The state machine fills in `revision` and `startedAt`. */
function emptyTrial (): Trial {
  return { revision: 0, startedAt: 0, steps: 0, waves: 0, places: {}, moved: [] }
}

function hasPlaces ({ places }: ReachedProgram): boolean {
  return places.length > 0
}

/** Returns true if the canaries have said goodbye for a cause other than the values. */
function hasEndedNormally ({ places, free, baseline, isScaledToZero }: ReachedProgram): boolean {
  if (places.some(({ unit }) => unit?.head.end!.how !== 'left')) return false
  if (isScaledToZero || baseline.saysGoodbye === true) return true
  return places.every(({ unit }) => {
    const { end, trial, isSpare } = unit!.head
    if (isSpare === true && end!.by === 'request') return true
    // If others stay, only a request explains why a canary has left.
    return trial !== undefined && (end!.by === 'request' || free.length === 0)
  })
}

/** Names the first canary of a program that has lost all of them. */
function endedCanaryOf ({ places, sample }: ReachedProgram): Findings {
  const head = places[0]!.unit?.head
  const { tenant, name } = head ?? sample
  const instance = head?.instance ?? ''
  return { count: 1, instances: [{ tenant, name, instance, problem: 'has ended with the values' }] }
}

/** Returns, by program, the number of well processes that a retry waits for. */
function awaitsOf (programs: ReachedProgram[], now: number): Record<string, number> {
  return Object.fromEntries(programs.map((program) => [program.id, awaitedCountOf(program, now)]))
}

function awaitedCountOf ({ places, units }: ReachedProgram, now: number): number {
  const picks = new Set(places.flatMap((place) => place.picks))
  const unpicked = [...units.values()].filter(({ pick }) => !picks.has(pick))
  // The others may be reconnecting or restarting at this moment.
  const others = unpicked.filter((unit) => !isAbandoned({ unit }, now))
  // A retry must not take the last healthy process of a program that has had more.
  return places.every(hasLeft) ? 1 : Math.min(2, places.length + others.length)
}
