/* Determines the standing of each place of one program. docs/internals/consumers.md explains the rules. */
import { placesOf, type Place } from './places.ts'
import type { Facts, Habit, Process, Rules } from './types.ts'

/** A place that has been empty or unready for this time is not about to recover. */
export const absentMs = 30_000

/** A process that ends sooner without a goodbye has crashed. One that was unready must be ready for this time. */
const shortLifeMs = 60_000

/** A crash that is this much older than the write says nothing about the values before it. */
const recentMs = 15 * 60_000

/** After the write, this time is enough for a new or unwell process to show whether it accepts the values. */
const reactionMs = 10_000

/** The clocks of two nodes can differ by this much. An end in doubt counts as after the write. */
const skewMs = 250

export type State =
  /** These count for or against the write. `pausing` has ended as usual, and `starting` is not ready yet, or again. */
  'runs' | 'pausing' | 'late' | 'starting' | 'unready' | 'rejects' | 'replaced' | 'loops' |
  'awaited' | 'absent' | 'lost' | 'missing' |
  /** These do not count. `gone` was lost before the write. */
  'left' | 'unwell' | 'gone'

export interface Standing {
  state: State
  /** The last process, or the one that gives the reason. */
  process: Process
  wasUnwell: boolean
  /** The place has had the values for long enough. */
  isProven?: boolean
}

export interface Program {
  standings: Standing[]
  /** The number of places that were unwell, if they were the majority and one of them is well since the write. */
  repaired: number
  /** Absent unless the program ran at the time of the write. */
  habit?: Habit
}

type Usual = Pick<Habit, 'lifeMs' | 'saysGoodbye'>

export function examine (processes: Process[], facts: Facts, rules: Rules): Program {
  // Crashes with values that have been taken back are no excuse for the next ones.
  const relevant = processes.filter((process) => process.isOutdated !== true || !isCrash(process))
  return new Examination(relevant.length > 0 ? relevant : processes, facts, rules).result()
}

/** A job counts only if its last result is a failure with the values, and the run before the write had none. */
export function examineJob (runs: Process[], { writtenAt }: Facts): Program {
  const hasSucceeded = ({ end }: Process): boolean => end?.how === 'left' && end.by !== 'request'
  const results = runs.filter((run) => hasSucceeded(run) || run.rejected).sort((a, b) => a.reportedAt - b.reportedAt)
  const wasFailing = results.findLast(({ reportedAt }) => reportedAt < writtenAt)?.rejected !== undefined
  const last = results.findLast(({ values }) => values !== 'late')
  const hasFailed = last?.values === 'rejected' && !wasFailing
  return { standings: hasFailed ? [{ state: 'rejects', process: last, wasUnwell: false }] : [], repaired: 0 }
}

export function isCrash ({ startedAt, end }: Process): boolean {
  return end?.how === 'lost' && (end.reason !== undefined || end.at - startedAt < shortLifeMs)
}

class Examination {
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
    this.#facts = facts
    this.#rules = rules
    this.#places = places
    this.#handedOver = handedOver
    this.#given = rules.habits?.find(({ program }) => program === processes[0]!.program)
    this.#usual = this.#given ?? this.#usualOfProgram()
    this.#hasRunner = processes.some(({ end, values }) => end === undefined && values === 'applied')
    this.#isTried = this.#given !== undefined ||
      processes.some((process) => process.startedAt <= facts.writtenAt && this.#wasInTouch(process))
  }

  result (): Program {
    const standings = this.#places.flatMap((place) => this.#standingOf(place) ?? [])
    const unwell = standings.filter(({ wasUnwell }) => wasUnwell)
    const forgotten = (this.#given?.unwell ?? 0) - unwell.length
    for (const each of standings.filter(({ state }) => state === 'loops').slice(0, Math.max(0, forgotten))) {
      each.state = 'unwell'
    }
    for (const each of this.#vanishedOf(standings)) each.state = this.#absenceOf(each.process)
    const present = standings.filter(({ state, wasUnwell }) => state !== 'gone' || wasUnwell)
    const isRepaired = 2 * unwell.length > present.length &&
      this.#places.some((place) => this.#wasUnwell(place) && this.#isSettled(place, Infinity))
    const habit = this.#given ?? { program: this.#places[0]![0]!.program, ...this.#usual, unwell: unwell.length }
    return { standings, repaired: isRepaired ? unwell.length : 0, ...this.#isTried && { habit } }
  }

  /** Returns null for a place that says nothing, such as one that was given up before the write. */
  #standingOf (place: Place): Standing | null {
    const { now, isRepeat } = this.#facts
    const { bakeMs, watchedMs, isStrict } = this.#rules
    const last = place.at(-1)!
    const wasUnwell = this.#wasUnwell(place)
    const ownState = this.#stateOf(place)
    // A pipeline that runs again must not succeed because its first attempt has already written the values.
    const isStillUnwell = (last.rejected && !last.end) || ownState === 'loops' || ownState === 'unready'
    const isExcused = wasUnwell && !isStrict && !(isRepeat && isStillUnwell)
    const witnesses = isRepeat ? [last].filter(({ end }) => !end || end.how === 'failed') : place
    const rejecting = witnesses.findLast(({ values }) => values === 'rejected')
    if (rejecting && !(isExcused && this.#hasRunner)) return { state: 'rejects', process: rejecting, wasUnwell }
    const lost = place.find((each) => this.#wasLostSince(each))
    if (isStrict && lost && ownState !== 'loops') return { state: 'lost', process: lost, wasUnwell }

    const state = isExcused ? this.#stateOfUnwell(place) : ownState
    const hasLastReport = bakeMs === 0 || last.reportedAt >= now - (watchedMs - bakeMs)
    const isProven = hasLastReport && (state === 'pausing' || (state === 'runs' && this.#isSettled(place, bakeMs)))
    const crashed = state === 'loops' ? place.findLast(({ end }) => end?.reason !== undefined) : undefined
    return state && { state, process: crashed ?? last, wasUnwell, isProven }
  }

  #stateOf (place: Place): State | null {
    const last = place.at(-1)!
    const earlyEnds = this.#earlyEndsOf(place)
    // An end without a reason can be a deployment, and a second one its rollback.
    const isLoop = earlyEnds.length >= 3 || earlyEnds.filter(({ end }) => end!.reason !== undefined).length >= 2
    if (isLoop && !this.#isSettled(place, Infinity)) return 'loops'
    if (last.end === undefined) return this.#stateOfRunning(last)
    if (last.failedLater === true && this.#facts.now >= last.end.awaitedUntil) return 'unwell'
    if (!this.#wasInTouch(last)) return last.end.how === 'left' || !this.#isRecent(last) ? null : 'gone'
    if (!this.#isTried) return last.values === 'doubt' ? 'late' : null
    // Two short lives are a crash loop whose supervisor pauses.
    const shortLives = earlyEnds.filter((process) => this.#timeWithValues(process) < shortLifeMs)
    const isUnusualExit = last.end.by === 'program' && earlyEnds.length > 0
    if (last.end.how !== 'left' || isUnusualExit || shortLives.length > 1) return this.#absenceOf(last)
    // A supervisor may be about to restart a program that has said goodbye in its handler for fatal errors.
    if (this.#facts.now - last.end.at >= Math.min(absentMs, this.#rules.bakeMs)) return 'left'
    return earlyEnds.length === 0 ? 'pausing' : 'absent'
  }

  #stateOfRunning ({ values, startedAt, probe }: Process): State {
    const { now, writtenAt } = this.#facts
    if (values === 'skipped' || (values === 'superseded' && this.#rules.bakeMs > 0)) return 'replaced'
    if (probe?.blocked === true) return 'late'
    const hasConfirmed = values === 'applied' || values === 'superseded'
    if (probe?.state === 'unready') {
      const hasRelapsed = probe.recoveredAt > Math.max(writtenAt, probe.unreadyAt - shortLifeMs)
      // A process that has never been ready with the values has had its own timeout.
      return !hasConfirmed || hasRelapsed || now - probe.unreadyAt >= absentMs ? 'unready' : 'starting'
    }
    if (hasConfirmed) return probe?.state === 'starting' ? 'starting' : 'runs'
    // In a large program, some process is always starting.
    return values === 'late' && startedAt > writtenAt + reactionMs ? 'starting' : 'late'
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

  /** Returns the places of a program that has left as a whole, without a request, and not as before the write. */
  #vanishedOf (standings: Standing[]): Standing[] {
    if (standings.some(({ state }) => state !== 'left' && state !== 'gone')) return []
    const left = standings.filter(({ state, process }) => state === 'left' && process.end!.by !== 'request')
    const isUnusual = this.#usual.lifeMs === undefined && (left.length > 1 || left[0]?.process.values !== 'applied')
    const wasRefilled = (place: Place): boolean => place.slice(0, -1).some((process, at) => (
      this.#hasEndedBefore(process) && this.#pauseAfter(process, place[at + 1]) < reactionMs))
    return isUnusual || this.#places.some(wasRefilled) ? left : []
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
    // The place was down for most of the time, or its processes did not last.
    return !hasOutlived && (lifeMs < shortLifeMs || this.#pauseAfter(previous, place[at + 1]) > lifeMs)
  }

  /** Returns true if the process is ready with the values, and has been for twice as long as those that ended early. */
  #isSettled (place: Place, enoughMs: number): boolean {
    const last = place.at(-1)!
    if (last.end !== undefined || this.#stateOfRunning(last) !== 'runs') return false
    const { writtenAt } = this.#facts
    const { unreadyAt = -Infinity, readyAt = -Infinity } = last.probe ?? {}
    const crashed = this.#wasUnwell(place) && place.at(-2)?.end!.how === 'lost' ? [this.#lifeOf(place.at(-2)!)] : []
    const early = this.#earlyEndsOf(place).slice(-3).map((process) => this.#timeWithValues(process))
    const neededMs = Math.max(unreadyAt > writtenAt ? shortLifeMs : 0, 2 * Math.max(0, ...crashed, ...early))
    const readyMs = Math.max(0, last.reportedAt - Math.max(last.startedAt, writtenAt, readyAt))
    return readyMs >= Math.min(enoughMs, neededMs)
  }

  /** Returns the last processes of a place that have all ended sooner, or in another way, than before the write. */
  #earlyEndsOf (place: Place): Process[] {
    // Only a successor proves that a silent process has ended.
    const ended = place.filter(({ end }, at) => (
      end !== undefined && (at < place.length - 1 || end.how === 'left' || end.reason !== undefined)))
    const { lifeMs = Infinity, saysGoodbye = false } = { ...this.#usual, ...this.#usualOf(place) }
    const isOrdinary = (process: Process): boolean => {
      if (this.#hasEndedBefore(process) || process.failedLater === true) return true
      if (process.end!.how === 'missing' || this.#handedOver.has(process)) return true
      const hasLeft = process.end!.how === 'left'
      if (hasLeft && !this.#isTried) return true
      return hasLeft === saysGoodbye && !(this.#isTried && isCrash(process)) && this.#lifeOf(process) >= lifeMs / 3
    }
    return ended.slice(ended.findLastIndex(isOrdinary) + 1)
  }

  /** The median of the places that were in use at the write, or else of all. */
  #usualOfProgram (): Usual {
    const { writtenAt } = this.#facts
    const earlier = this.#places.filter((place) => place[0]!.startedAt <= writtenAt)
    const inUse = earlier.filter((place) => place.some((each) => each.startedAt <= writtenAt && this.#wasInTouch(each)))
    const lifeOf = ({ lifeMs = Number.MAX_SAFE_INTEGER }: Usual): number => lifeMs
    const all = (inUse.length > 0 ? inUse : earlier).map((place) => this.#usualOf(place))
    return all.sort((a, b) => lifeOf(a) - lifeOf(b))[all.length >> 1] ?? {}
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

  #pauseAfter (process: Process, next: Process | undefined): number {
    return (next?.startedAt ?? this.#facts.writtenAt) - process.end!.at
  }

  #hasEndedBefore ({ end }: Process): boolean {
    if (end === undefined || end.how === 'missing') return false
    return end.at <= this.#facts.writtenAt - (end.how === 'lost' ? skewMs : 0)
  }

  #wasLostSince (process: Process): boolean {
    return process.end?.how === 'lost' && process.end.awaitedUntil <= this.#facts.now && !this.#hasEndedBefore(process)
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
