import { groupBy } from '../../lib/group-by.ts'
import { isStageOf, type Retry, type Stage } from '../../model/rollout.ts'
import { partsOf, trialLimits, trialPartOf, type Trial } from '../../model/trial.ts'
import { judge } from '../../model/verdict/judge.ts'
import { jobMsMax } from '../../model/verdict/program.ts'
import type { Process, Rules, Verdict } from '../../model/verdict/types.ts'
import type { Member, Members } from '../consumers/members.ts'
import { crewsOf, isRunning, type Crew, type TrialPlace, type Reached } from './crews.ts'
import { inherit, isAbandoned, move, showsHarm } from './succession.ts'
import { nextWave, type Goal, type Wave } from './waves.ts'

export interface TrialFacts extends Members, Reached {
  /** The time of the cluster at `now`. */
  time: number
  /** Returns the ids from the top level down to a tenant. Only stages with a group need it. */
  pathOf?: (tenant: number) => readonly number[]
}

/** The reason for a second attempt. */
export interface Setback extends Retry {
  verdict: Pick<Verdict, 'suspects' | 'summary'>
  /** Says why the verdict is not final. */
  explanation: string
}

/** A younger process can be about to replace another one, so a retry does not count it. */
const overlapMs = 10_000

/** The processes that one rollout reaches, at one moment. Has no clock and no network, so simulations can run it. */
export class TrialView {
  readonly crews: Crew[]
  readonly gaps: string[]
  /** The id of this rollout in the trials of its processes. */
  readonly part: string | undefined
  readonly #facts: TrialFacts
  readonly #startedAt: number
  #trial: Trial | undefined

  constructor (rollout: number, trial: Trial | undefined, facts: TrialFacts) {
    this.#facts = facts
    this.#trial = trial
    this.#startedAt = facts.now - Math.max(0, facts.time - (trial?.startedAt ?? Infinity))
    this.gaps = facts.gaps
    this.part = trial && trialPartOf(rollout, trial)
    this.crews = crewsOf(facts, trial, this.#startedAt)
  }

  /** Returns the trial after new processes have taken the empty places, or null if none has. Call this first. */
  fillPlaces (): Trial | null {
    if (this.#trial === undefined) return null
    const moved = [...this.#trial.moved]
    let isChanged = false
    for (const crew of this.crews) {
      if (inherit(crew, this.#startedAt)) isChanged = true
      // A process that seems gone may be on a node about which nothing is known.
      const moves = moved.filter((program) => program === crew.program).length
      if (this.gaps.length > 0 || !move(crew, moves, this.#facts.now)) continue
      moved.push(crew.program)
      isChanged = true
    }
    return isChanged ? (this.#trial = { ...this.#nextTrial(), moved }) : null
  }

  /** Returns true if one of the stages of a rollout is for the readers of a tenant. */
  isOf (stage: Stage, stages: readonly Stage[], tenant: number): boolean {
    return stage.group === undefined || isStageOf(stage, stages, this.#facts.pathOf!(tenant))
  }

  /**
   * Returns the trial with the next wave, or null if the goal is reached.
   *
   * @param includes selects the programs by the id of their tenant
   */
  nextWave (goal: Goal, includes = (_tenant: number) => true): Wave & { trial: Trial } | null {
    const { waves = 0, places = {} } = this.#trial ?? {}
    let room = trialLimits.places - Object.values(places).flat().length
    const kept = this.crews.map((crew) => crew.places.filter((place) => !isAbandoned(place, this.#facts.now)))
    const sizes = this.crews.map(({ sample, free }, at) => {
      const picked = kept[at]!.length
      return includes(sample.tenantId) ? { size: picked + free.length, picked } : { size: 0, picked: 0 }
    })
    const wave = room > 0 && waves < trialLimits.waves ? nextWave(sizes, goal) : null
    if (wave === null) return null
    const next = this.crews.map((crew, at) => {
      const added = crew.free.slice(0, Math.min(room, wave.counts[at]!)).map((unit) => ({ picks: [unit.pick], unit }))
      room -= added.length
      return { ...crew, places: [...kept[at]!, ...added] }
    })
    return { ...wave, trial: { ...this.#nextTrial(next), waves: waves + 1 } }
  }

  /** Judges the processes that have, or have had, the trial. */
  judge (rules: Pick<Rules, 'bakeMs' | 'watchedMs'>): Verdict {
    const { now, gaps, isReturning = false } = this.#facts
    const tried = this.crews.filter(({ places }) => places.length > 0)
    const processes = tried.flatMap((crew, at) => (
      crew.places.flatMap((place) => this.#processesOf(crew, place, String(at)))))
    const habits = tried.map(({ habit }, at) => ({ ...habit, program: String(at) }))
    const facts = { now, writtenAt: this.#startedAt, isRepeat: false, processes, gaps, isReturning }
    return judge(facts, { ...rules, habits })
  }

  /** Returns null unless a failure can have another cause than the values, or a program has lost its canaries. */
  setbackOf (verdict: Verdict): Setback | null {
    const { now } = this.#facts
    const emptied = this.gaps.length > 0
      ? []
      : this.crews.filter((crew) => crew.places.length > 0 && crew.places.every((place) => isAbandoned(place, now)))
    const suspects = this.crews.filter(({ sample, places }) => places.length > 0 &&
      verdict.suspects.instances.some(({ tenant, name }) => tenant === sample.tenant && name === sample.name))
    if (verdict.result === 'bad' && suspects.every((crew) => this.#sharesBlame(crew))) {
      return { verdict, explanation: 'another rollout can be the cause', isAlone: true, awaits: awaitsOf(suspects, now) }
    }
    if (verdict.cause === 'rejected' || verdict.cause === 'failed') return null
    if (verdict.result === 'bad' && suspects.every(({ isDisturbed }) => isDisturbed)) {
      return { verdict, explanation: 'instances without the values have ended too', awaits: awaitsOf(suspects, now) }
    }
    const canRetry = (crew: Crew): boolean => (
      emptied.includes(crew) && !showsHarm(crew, now) && !this.#trial!.moved.includes(crew.program))
    const isProven = verdict.cause === 'restarts' || (verdict.result === 'bad' && !suspects.every(canRetry))
    if (isProven || emptied.length === 0) return null
    const { tenant, name, instance } = emptied[0]!.places[0]!.unit?.head ?? { ...emptied[0]!.sample, instance: '' }
    const ended = { count: 1, instances: [{ tenant, name, instance, problem: 'has ended with the values' }] }
    return { verdict: { ...verdict, suspects: ended }, explanation: 'no other instance can take its place', awaits: awaitsOf(emptied, now) }
  }

  /** Returns a program that has fewer well processes than a retry needs, or undefined. */
  lacking (awaits: Retry['awaits'] = {}): string | undefined {
    const crews = groupBy(this.crews, ({ program }) => program)
    const wellIn = (program: string): number => (crews.get(program) ?? []).flatMap(({ free }) => free)
      .filter(({ head }) => head.startedAt < this.#facts.now - overlapMs).length
    return Object.keys(awaits).find((program) => wellIn(program) < awaits[program]!)
  }

  /** The running processes that have the trial. */
  get picked (): Member[] {
    return this.crews.flatMap(({ places }) => places.flatMap(({ unit }) => unit?.members ?? []))
      .filter(({ end }) => end === undefined)
  }

  #nextTrial (crews: Array<Pick<Crew, 'program' | 'places'>> = this.crews): Trial {
    const trial = this.#trial ?? { revision: 0, startedAt: 0, steps: 0, waves: 0, places: {}, moved: [] }
    const places = { ...trial.places }
    for (const [program, own] of groupBy(crews, (crew) => crew.program)) {
      places[program] = own.flatMap((crew) => crew.places.map(({ picks }) => picks.join(' ')))
      if (places[program].length === 0) delete places[program]
    }
    return { ...trial, steps: trial.steps + 1, places }
  }

  /** For the verdict, each process of a place starts when it gets the trial. */
  #processesOf ({ units }: Crew, { picks }: TrialPlace, program: string): Process[] {
    return picks.flatMap((pick, at) => {
      const unit = units.get(pick)
      // It was replaced while it reconnected, and has the committed values again.
      if (unit === undefined || (at < picks.length - 1 && isRunning(unit))) return []
      const { head, members } = unit
      const pickedAt = Math.min(head.end?.at ?? this.#facts.now, ...members.map(({ trialAt = Infinity }) => trialAt))
      const startOf = ({ startedAt }: Member): number => (
        startedAt > pickedAt ? startedAt : at === 0 ? Math.min(startedAt, this.#startedAt) : pickedAt)
      return members.filter(({ end }) => (end?.at ?? Infinity) >= pickedAt).map((member): Process => ({
        ...member, program, owner: '', startedAt: startOf(member), wasUnwell: false, values: this.#valuesOf(member),
      }))
    })
  }

  #valuesOf ({ refused, trial, rejected, end, lacksStream }: Member): Process['values'] {
    if (refused.includes(this.part!)) return 'rejected'
    // It may have crashed between its first report and its stream, or a late report may hide the cut of that stream.
    if (end === undefined && lacksStream === true) return 'late'
    // A later write may be bad only together with the trial.
    return partsOf(trial).includes(this.part!) && (rejected === undefined || refused.length > 0) ? 'applied' : 'late'
  }

  /** Returns true if each failure of a program came with the trial of another rollout. */
  #sharesBlame ({ places, units }: Crew): boolean {
    const members = places.flatMap(({ picks }) => picks.flatMap((pick) => units.get(pick)?.members ?? []))
    const refusing = members.filter(({ refused }) => refused.includes(this.part!))
    if (refusing.length > 0) return refusing.every(({ refused }) => refused.length > 1)
    return members.some(({ end, sentTrial }) => (
      end !== undefined && partsOf(sentTrial).some((part) => part !== this.part)))
  }
}

/** A retry must not take the last healthy process of a program that has had more. */
function awaitsOf (crews: Crew[], now: number): Record<string, number> {
  return Object.fromEntries(crews.map(({ program, places, units }) => {
    const picks = new Set(places.flatMap((place) => place.picks))
    // The others may be reconnecting or restarting at this moment.
    const others = [...units.values()].filter((unit) => !picks.has(unit.pick) && !isAbandoned({ unit }, now))
    const hasLeft = places.every(({ unit }) => unit?.head.end?.how === 'left')
    if (!hasLeft) return [program, Math.min(2, places.length + others.length)]
    const { startedAt, end, trial } = places[0]!.unit!.head
    // The first run of a job looks like a service.
    const isJob = places.length === 1 && others.length === 0 && trial !== undefined && end!.at - startedAt < jobMsMax
    return [program, isJob ? 0 : 1]
  }))
}
