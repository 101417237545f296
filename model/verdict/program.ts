/* Determines the standing of each place of one program. docs/internals/consumers.md explains the rules. */
import { placesOf, type Place } from './places.ts'
import type { Facts, Habit, Process, Rules } from './types.ts'

/** A place that has been empty for this time is not about to be filled. */
export const absentMs = 30_000

/** A process that ends sooner without a goodbye has crashed. */
const shortLifeMs = 60_000

/** A crash that is this much older than the write says nothing about the values before it. */
const recentMs = 15 * 60_000

/** A process that runs longer is not a job. */
export const jobMsMax = 30 * 60_000

/** The first early end can be a deployment, and the second one its rollback. */
const loopEnds = 3

/** After the write, this time is enough for a new or unwell process to show whether it accepts the values. */
const reactionMs = 10_000

/** The clocks of two nodes can differ by this much. An end in doubt counts as after the write. */
const skewMs = 250

export type State =
  /** These count for or against the write. */
  'runs' | 'late' | 'starting' | 'rejects' | 'replaced' | 'loops' | 'awaited' | 'absent' | 'lost' | 'missing' |
  /** These do not count. `gone` was lost before the write. */
  'left' | 'unwell' | 'gone'

export interface Standing {
  state: State
  /** The last process, or the one that rejects the values. */
  process: Process
  wasUnwell: boolean
  /** The process runs with the values, and has done so for long enough. */
  isProven: boolean
}

export interface Program {
  standings: Standing[]
  /** The program ran at the time of the write. */
  isTried: boolean
  /** Its processes run for a short time, with pauses in between. */
  isJob: boolean
  /** The number of places that were unwell, if they were the majority and one of them is well since the write. */
  repaired: number
  /** The processes that have ended without a goodbye since the write. */
  lost: Process[]
  /** Undefined if nothing ended before the write. */
  habit: Habit | undefined
}

type Usual = Pick<Habit, 'lifeMs' | 'saysGoodbye'>

export function examine (processes: Process[], facts: Facts, rules: Rules): Program {
  // Crashes with values that have been taken back are no excuse for the next ones.
  const relevant = processes.filter((process) => process.isOutdated !== true || !isCrash(process))
  return new Examination(relevant.length > 0 ? relevant : processes, facts, rules).result()
}

export function isCrash ({ startedAt, end }: Process): boolean {
  return end?.how === 'lost' && end.at - startedAt < shortLifeMs
}

class Examination {
  readonly #processes: Process[]
  readonly #facts: Facts
  readonly #rules: Rules
  readonly #places: Place[]
  readonly #handedOver: Set<Process>
  readonly #given: Habit | undefined
  readonly #usual: Usual
  readonly #isTried: boolean
  readonly #hasRunner: boolean

  constructor (processes: Process[], facts: Facts, rules: Rules) {
    const { places, handedOver } = placesOf(processes, facts.writtenAt)
    this.#processes = processes
    this.#facts = facts
    this.#rules = rules
    this.#places = places
    this.#handedOver = handedOver
    this.#given = rules.habits?.find(({ program }) => program === processes[0]!.program)
    this.#usual = this.#given ?? this.#usualOfProgram()
    this.#hasRunner = processes.some(({ end, values }) => end === undefined && values === 'applied')
    // In a long stage, the roster forgets the processes from the time of the write.
    this.#isTried = this.#given !== undefined || processes.some((process) => (
      this.#wasInTouch(process) && (process.startedAt <= facts.writtenAt || this.#lifeOf(process) > jobMsMax)))
  }

  result (): Program {
    const standings = this.#places.flatMap((place) => this.#standingOf(place) ?? [])
    const unwell = standings.filter(({ wasUnwell }) => wasUnwell)
    const forgotten = (this.#given?.unwell ?? 0) - unwell.length
    for (const each of standings.filter(({ state }) => state === 'loops').slice(0, Math.max(0, forgotten))) {
      each.state = 'unwell'
    }
    if (this.#hasVanished(standings)) {
      for (const each of standings) if (each.state === 'left') each.state = this.#absenceOf(each.process)
    }
    const present = standings.filter(({ state, wasUnwell }) => state !== 'gone' || wasUnwell)
    const isRepaired = 2 * unwell.length > present.length &&
      this.#places.some((place) => this.#wasUnwell(place) && this.#isSettled(place, Infinity))
    const hasHabit = this.#isTried && (this.#usual.lifeMs !== undefined || unwell.length > 0)
    const habit = { program: this.#processes[0]!.program, ...this.#usual, unwell: unwell.length }
    return {
      standings,
      isTried: this.#isTried,
      isJob: this.#isJob(),
      repaired: isRepaired ? unwell.length : 0,
      lost: this.#processes.filter((process) => process.end?.how === 'lost' && !this.#hasEndedBefore(process)),
      habit: this.#given ?? (hasHabit ? habit : undefined),
    }
  }

  /** Returns null for a place that says nothing, such as that of a job between its runs. */
  #standingOf (place: Place): Standing | null {
    const { now, isRepeat } = this.#facts
    const { bakeMs, watchedMs, isStrict } = this.#rules
    const last = place.at(-1)!
    const wasUnwell = this.#wasUnwell(place)
    const isStillUnwell = (): boolean => (
      (last.rejected !== undefined && last.end === undefined) || this.#stateOf(place) === 'loops')
    const isExcused = wasUnwell && isStrict !== true && !(isRepeat && isStillUnwell())
    const rejecting = isRepeat ? this.#stillRejecting(last) : place.findLast(({ values }) => values === 'rejected')
    if (rejecting !== undefined && !(isExcused && this.#hasRunner)) {
      return { state: 'rejects', process: rejecting, wasUnwell, isProven: false }
    }
    const state = isExcused ? this.#stateOfUnwell(place) : this.#stateOf(place)
    const hasLastReport = bakeMs === 0 || last.reportedAt >= now - (watchedMs - bakeMs)
    const isProven = state === 'runs' && hasLastReport && this.#isSettled(place, bakeMs)
    return state === null ? null : { state, process: last, wasUnwell, isProven }
  }

  /** A pipeline that runs again must not succeed because its first attempt has already written the values. */
  #stillRejecting (last: Process): Process | undefined {
    const isCurrent = last.end === undefined || last.end.how === 'failed'
    return last.values === 'rejected' && isCurrent ? last : undefined
  }

  #stateOf (place: Place): State | null {
    const last = place.at(-1)!
    const earlyEnds = this.#earlyEndsOf(place)
    if (earlyEnds.length >= loopEnds && !this.#isSettled(place, Infinity)) return 'loops'
    if (last.end === undefined) return this.#stateOfRunning(last)
    if (last.failedLater === true && this.#facts.now >= last.end.awaitedUntil) return 'unwell'
    if (!this.#wasInTouch(last)) return last.end.how === 'left' || !this.#isRecent(last) ? null : 'gone'
    if (!this.#isTried) return last.values === 'doubt' ? 'late' : null
    // Two short lives are a crash loop whose supervisor pauses.
    const shortLives = earlyEnds.filter((process) => this.#timeWithValues(process) < shortLifeMs)
    if (last.end.how !== 'left' || shortLives.length > 1) return this.#absenceOf(last)
    // A supervisor may be about to restart a program that has said goodbye in its handler for fatal errors.
    return this.#facts.now - last.end.at < Math.min(absentMs, this.#rules.bakeMs) ? 'absent' : 'left'
  }

  #stateOfRunning ({ values, startedAt }: Process): State {
    if (values === 'applied' || (values === 'superseded' && this.#rules.bakeMs === 0)) return 'runs'
    if (values === 'superseded' || values === 'skipped') return 'replaced'
    // In a large program, some process is always starting.
    return values === 'late' && startedAt > this.#facts.writtenAt + reactionMs ? 'starting' : 'late'
  }

  #stateOfUnwell (place: Place): State {
    const { now, writtenAt } = this.#facts
    const last = place.at(-1)!
    if (last.end?.how === 'left' && last.rejected === undefined) return this.#wasInTouch(last) ? 'left' : 'gone'
    if (last.end !== undefined) return last.end.how === 'failed' || this.#wasInTouch(last) ? 'unwell' : 'gone'
    if (this.#isSettled(place, this.#rules.bakeMs)) return 'runs'
    const isUndecided = last.values === 'late' && now < writtenAt + reactionMs
    return isUndecided ? 'late' : last.values === 'skipped' ? 'replaced' : 'unwell'
  }

  #absenceOf (process: Process): State {
    const { now } = this.#facts
    const { how, quietSince, awaitedUntil } = process.end!
    if (now < awaitedUntil) return 'awaited'
    if (how === 'missing') return 'missing'
    if (now - quietSince < absentMs) return 'absent'
    return this.#hasEndedBefore(process) ? 'gone' : 'lost'
  }

  /** All processes have said goodbye, and they were no jobs that have used the values. */
  #hasVanished (standings: Standing[]): boolean {
    if (standings.some(({ state }) => state !== 'left' && state !== 'gone')) return false
    const left = standings.filter(({ state }) => state === 'left')
    if (left.some(({ process }) => process.values !== 'applied')) return true
    if (left.length > 1 && this.#usual.lifeMs === undefined) return true
    return this.#isService()
  }

  #isService (): boolean {
    const wasRefilled = (place: Place): boolean => place.some((process, at) => (
      at + 1 < place.length && this.#hasEndedBefore(process) &&
      this.#pauseAfter(process, place[at + 1]) < Math.min(absentMs, this.#lifeOf(process))))
    return this.#processes.some((process) => this.#lifeOf(process) > jobMsMax) || this.#places.some(wasRefilled)
  }

  #isJob (): boolean {
    const ended = this.#places.map((place) => place.filter(({ end }) => end !== undefined))
    const runs = ended.filter(({ length }) => length > 1).flat()
    const longestMs = runs.reduce((longest, run) => Math.max(longest, this.#lifeOf(run)), 0)
    return runs.length > 0 && !this.#isService() && this.#processes.every((each) => this.#lifeOf(each) <= 2 * longestMs)
  }

  #wasUnwell (place: Place): boolean {
    const { writtenAt } = this.#facts
    const atWrite = place.findLast(({ startedAt }) => startedAt <= writtenAt)
    if (atWrite === undefined) return false
    if (atWrite.wasUnwell) return true
    const at = place.findLastIndex((process) => this.#hasEndedBefore(process))
    const previous = place[at]
    const hasCrashedTwice = previous?.end!.how === 'lost' && at > 0 && place[at - 1]!.end!.how !== 'left'
    if (!hasCrashedTwice || !this.#isRecent(previous)) return false
    const lifeMs = this.#lifeOf(previous)
    const hasOutlived = atWrite !== previous && writtenAt - atWrite.startedAt > 2 * lifeMs
    // A job that never says goodbye looks like a crash loop with pauses.
    return !hasOutlived && (lifeMs < shortLifeMs || this.#pauseAfter(previous, place[at + 1]) > lifeMs)
  }

  /** Returns true if the process runs with the values, and has lived twice as long as those that ended early. */
  #isSettled (place: Place, enoughMs: number): boolean {
    const last = place.at(-1)!
    if (last.end !== undefined || this.#stateOfRunning(last) !== 'runs') return false
    const { writtenAt } = this.#facts
    const crashed = this.#wasUnwell(place) && place.at(-2)?.end!.how === 'lost' ? [this.#lifeOf(place.at(-2)!)] : []
    const early = this.#earlyEndsOf(place).slice(-loopEnds).map((process) => this.#timeWithValues(process))
    const longestMs = Math.max(0, ...crashed, ...early)
    return Math.max(0, last.reportedAt - Math.max(last.startedAt, writtenAt)) >= Math.min(enoughMs, 2 * longestMs)
  }

  /** Returns the last processes of a place that have all ended sooner, or in another way, than before the write. */
  #earlyEndsOf (place: Place): Process[] {
    // Only a successor proves that a silent process has ended.
    const ended = place.filter(({ end }, at) => end !== undefined && (at < place.length - 1 || end.how === 'left'))
    if (ended.length === 0) return []
    const own = this.#usualOf(place)
    const { lifeMs = Infinity, saysGoodbye = false } = own.lifeMs === undefined ? this.#usual : own
    const isOrdinary = (process: Process): boolean => {
      if (this.#hasEndedBefore(process) || this.#handedOver.has(process) || process.failedLater === true) return true
      if (process.end!.how === 'missing') return true
      const hasLeft = process.end!.how === 'left'
      if (hasLeft && !this.#isTried) return true
      return hasLeft === saysGoodbye && !(this.#isTried && isCrash(process)) && this.#lifeOf(process) >= lifeMs / 3
    }
    return ended.slice(ended.findLastIndex(isOrdinary) + 1)
  }

  #usualOf (place: Place): Usual {
    const ended = place.filter((process) => this.#hasEndedBefore(process))
    if (ended.length === 0) return {}
    const meanMs = ended.reduce((sum, process) => sum + this.#lifeOf(process), 0) / ended.length
    const next = place[ended.length]
    const ageMs = next === undefined ? 0 : this.#facts.writtenAt - next.startedAt
    const goodbyes = ended.filter(({ end }) => end!.how === 'left').length
    return { lifeMs: Math.round(Math.max(meanMs, ageMs)), saysGoodbye: 2 * goodbyes >= ended.length }
  }

  /** The median of the places that were in use at the write, or else of all. */
  #usualOfProgram (): Usual {
    const earlier = this.#places.filter((place) => place[0]!.startedAt <= this.#facts.writtenAt)
    const inUse = earlier.filter((place) => place.some((process) => (
      process.startedAt <= this.#facts.writtenAt && this.#wasInTouch(process))))
    const lifeOf = ({ lifeMs = Number.MAX_SAFE_INTEGER }: Usual): number => lifeMs
    const all = (inUse.length > 0 ? inUse : earlier).map((place) => this.#usualOf(place))
    return all.sort((a, b) => lifeOf(a) - lifeOf(b))[all.length >> 1] ?? {}
  }

  #pauseAfter (process: Process, next: Process | undefined): number {
    return (next?.startedAt ?? this.#facts.writtenAt) - process.end!.at
  }

  #hasEndedBefore ({ end }: Process): boolean {
    if (end === undefined || end.how === 'missing') return false
    return end.at <= this.#facts.writtenAt - (end.how === 'lost' ? skewMs : 0)
  }

  /** Returns false if it was known at the time of the write that the process had ended. */
  #wasInTouch (process: Process): boolean {
    return !this.#hasEndedBefore(process) || process.end!.awaitedUntil > this.#facts.writtenAt
  }

  #isRecent ({ end }: Process): boolean {
    return end!.at > this.#facts.writtenAt - recentMs
  }

  #timeWithValues ({ startedAt, end }: Process): number {
    return end!.at - Math.max(startedAt, this.#facts.writtenAt)
  }

  #lifeOf ({ startedAt, end }: Process): number {
    return Math.max(0, (end?.at ?? this.#facts.now) - startedAt)
  }
}
