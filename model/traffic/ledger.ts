import type { Comparison, Signal } from '../requests.ts'
import { Account, coldMs, scrapeMs, type Reading } from './account.ts'
import { countsOf, nothing, plus, sum, type Period } from './counts.ts'
import { doubtEvidence, findWorse, referenceOf, strongestOf, type Finding } from './rule.ts'

export interface Terms {
  /** The evidence that an alarm needs. */
  evidence: number
  ignored: readonly Signal[]
  /** A restart can cost an instance its requests, so only the whole program can be idle. */
  movesRequests?: boolean
  /** The time after the change that never counts, even if the process does not get ready. */
  startMs: number
  /** The time for which the first instance must have run with the change. */
  watchMs: number
}

export type Assessment =
  | { result: 'good' }
  /** No further instance should get the change yet. */
  | { result: 'unknown', reason: string }
  | { result: 'worse' } & Worse

export interface Worse {
  finding: Finding
  /** The time for which the worst instance has had the change. */
  afterMs: number
  /** That instance has also had the change of another rollout. */
  isShared: boolean
}

/** These times leave three reports that count. */
export const usualTimes = { startMs: coldMs + 5000, watchMs: coldMs + 20_000 }

/** The longest time for which an unclear difference holds up a rollout. */
const doubtMsMax = 180_000

/** An alarm waits this long for the reports of the other instances. A quiet workload needs it. */
const othersMsMax = 35_000

/** The leader's memory of the requests of one program in one rollout. It has no clock. */
export class Ledger {
  #accounts = new Map<string, Account>()
  #past = nothing
  /** All counted requests. They outlast the accounts. */
  #own = nothing
  #others = nothing
  /** The first confirmation of the change. Null while no instance has it. */
  #triedAt: number | null = null
  /** The time since all instances have confirmed it, and their requests in that time. */
  #complete: { at: number, total: number } | null = null
  #worseSince: number | null = null
  #doubtMs = 0
  #assessedAt = Infinity

  /** The accounts of the processes that had the change at an alarm, and still count. */
  get suspects (): Account[] {
    return this.#where(({ isSuspect, served }) => isSuspect && served !== undefined)
  }

  has (key: string): boolean {
    return this.#accounts.has(key)
  }

  get figures (): Comparison {
    return { with: countsOf(this.#own), without: referenceOf(this.#own, this.#others, this.#past) }
  }

  /**
   * Call this in each look. It forgets the processes without a reading.
   *
   * @param startMs see `Terms`
   */
  read (readings: Reading[], now: number, startMs: number): void {
    this.#accounts = new Map(readings.map((reading) => (
      [reading.key, this.#accounts.get(reading.key) ?? new Account(reading, now)])))
    const periods = new Map<Account, Period>()
    for (const reading of readings) {
      const account = this.#accounts.get(reading.key)!
      periods.set(account, account.read(reading, now))
    }

    const others = sum(this.#control.map((account) => periods.get(account)!))
    const changed = this.#changed
    const counted = changed.filter((each) => each.count(periods.get(each)!, others, startMs))
    const own = sum(counted.map((account) => periods.get(account)!))
    this.#own = plus(this.#own, own)
    if (counted.length > 0) this.#others = plus(this.#others, others)
    // A new process has no past, so that of its predecessors stays.
    const past = sum([...this.#accounts.values()].map((account) => account.past))
    if (past.total >= this.#past.total / 2) this.#past = past

    if (changed.some(({ reading }) => reading.isConfirmed)) this.#triedAt ??= now
    const running = this.#where(({ served }) => served !== undefined)
    const isComplete = running.every(({ reading }) => reading.hasChange && reading.isConfirmed)
    if (this.#complete !== null) this.#complete.total += own.total
    else if (isComplete && running.length > 0) this.#complete = { at: now, total: 0 }
  }

  /** Call this when all instances have lost the change. The figures then start again. */
  restart (): void {
    this.#own = this.#others = nothing
    this.#triedAt = this.#complete = this.#worseSince = null
    this.#doubtMs = 0
  }

  /** Call this after `read`. */
  assess (now: number, terms: Terms): Assessment {
    const sinceLastMs = Math.max(0, now - this.#assessedAt)
    this.#assessedAt = now
    const worse = this.#findWorse(now, terms)
    const evidence = worse?.finding.evidence ?? 0
    this.#worseSince = evidence > terms.evidence ? this.#worseSince ?? now : null
    if (worse !== null && this.#worseSince !== null) {
      if (this.#haveOthersReported(this.#worseSince, now)) return { result: 'worse', ...worse }
      return { result: 'unknown', reason: 'its requests look worse' }
    }
    const isFirstYoung = this.#triedAt !== null && now < this.#triedAt + terms.watchMs
    if (isFirstYoung || (this.#complete !== null && !this.#hasWatchedAll(now))) {
      return { result: 'unknown', reason: 'its requests are still being counted' }
    }
    if (evidence <= doubtEvidence || this.#doubtMs >= doubtMsMax) return { result: 'good' }
    this.#doubtMs += sinceLastMs
    return { result: 'unknown', reason: 'its requests may be worse' }
  }

  #findWorse (now: number, { ignored, movesRequests }: Terms): Worse | null {
    const changed = this.#changed
    const othersRate = this.#control.reduce((rate, { usualRate }) => rate + usualRate, 0)
    const hasLostAll = this.#hasWatchedAll(now) && this.#complete!.total === 0
    function usualPartOf ({ usualRate, lacksCounters }: Account): number | null {
      if (movesRequests) return hasLostAll && !lacksCounters ? null : 0
      if (lacksCounters) return null
      return othersRate === 0 ? 0 : usualRate / othersRate
    }

    const samples = changed.map((account) => account.samples(usualPartOf(account)))
    const finding = strongestOf([
      findWorse(samples.map(({ whole }) => whole), this.#past, ignored),
      findWorse(samples.map(({ recent }) => recent), this.#past, ignored),
    ])
    if (finding === null) return null
    const at = samples.findIndex(({ whole, recent }) => [whole, recent].includes(finding.worst))
    const { changedAt, wasShared } = changed[at]!
    return { finding, afterMs: now - changedAt, isShared: wasShared }
  }

  /** Some faults need all instances, such as an overload. */
  #hasWatchedAll (now: number): boolean {
    return this.#complete !== null && now >= this.#complete.at + usualTimes.watchMs
  }

  /** An outage of all instances shows first in the report that happens to come first. */
  #haveOthersReported (since: number, now: number): boolean {
    return now >= since + othersMsMax ||
      this.#control.every(({ reading }) => reading.reportedAt >= since + scrapeMs)
  }

  get #changed (): Account[] {
    return this.#where(({ hasChange }) => hasChange)
  }

  /** The instances without the change. One that it may have damaged would excuse the next one. */
  get #control (): Account[] {
    const all = this.#where(({ hasChange, isConfirmed, served }) => (
      !hasChange && isConfirmed && served?.counters !== undefined))
    const untouched = all.filter(({ reading }) => !reading.isSuspect)
    return untouched.length > 0 ? untouched : all
  }

  #where (test: (reading: Reading) => boolean): Account[] {
    return [...this.#accounts.values()].filter(({ reading }) => test(reading))
  }
}
