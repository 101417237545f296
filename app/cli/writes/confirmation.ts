import { consumerName, consumerProblem, gapsOf, type Consumer, type ConsumerList } from '../../../model/consumer.ts'
import { count } from '../../../lib/amounts.ts'
import { escapeLine } from '../../../lib/escape-controls.ts'

export interface Expectation {
  /** The revision before the write. Equals `revision` if the command has changed nothing. */
  previous: number
  /** The last revision of the write. */
  revision: number
  /** Set if the command concerns only one collection. */
  collection?: string | undefined
  consumersMin: number
}

/** A consumer that must confirm the write. */
interface Tracked {
  consumer: Consumer
  /** An earlier list has shown it with the values of the write. */
  hadValues: boolean
  /** The earliest possible time of its last report, as in `performance.now()`. */
  reportedAt: number
  /** `ended` if it has left a complete list, and `lost` if a node may have lost its report. */
  absence: 'ended' | 'lost' | null
}

const listedMax = 20

/** Decides from successive lists of consumers whether they run with the values of a write. */
export class Confirmation {
  readonly #expected: Expectation
  readonly #tracked = new Map<string, Tracked>()
  /** Consumers that had stopped before the write. One that stops later counts, because the write may be the cause. */
  #ignored: Map<string, Consumer> | null = null
  #gaps: string[] = []
  /** The end of `--bake`, as in `performance.now()`. Null until the consumers have confirmed. */
  #bakeEnd: number | null = null

  constructor (expected: Expectation) {
    this.#expected = expected
  }

  /** @param askedAt the start of the requests, as in `performance.now()` */
  update (lists: ConsumerList[], askedAt: number): void {
    const { collection } = this.#expected
    const listed = new Map<string, Consumer>()
    for (const consumer of lists.flatMap(({ consumers }) => consumers)) {
      const readsCollection = collection === undefined || (consumer.collections?.includes(collection) ?? true)
      // The report of a revoked token must not hide that of a new token with the same name.
      const wouldHide = consumer.revoked === true && listed.has(keyOf(consumer))
      if (readsCollection && !wouldHide) listed.set(keyOf(consumer), consumer)
    }
    this.#gaps = [...new Set(lists.flatMap(gapsOf))]
    this.#ignored ??= new Map([...listed].filter(([, consumer]) => this.#hasStoppedEarlier(consumer)))
    for (const [key, consumer] of listed) {
      if (this.#ignored.has(key) && this.#hasStoppedEarlier(consumer)) continue
      this.#ignored.delete(key)
      const hadValues = this.#tracked.get(key)?.hadValues === true || (this.#isUpToDate(consumer) && !consumer.replaced)
      const { ageSeconds = (Date.now() - Date.parse(consumer.reportedAt)) / 1000 } = consumer
      // Messages name the consumers in the order of the newest list.
      this.#tracked.delete(key)
      this.#tracked.set(key, { consumer, hadValues, reportedAt: askedAt - ageSeconds * 1000, absence: null })
    }
    for (const [key, tracked] of this.#tracked) {
      const canHaveEnded = this.#gaps.length === 0 && !['silent', 'failed'].includes(tracked.consumer.state)
      if (!listed.has(key)) tracked.absence ??= canHaveEnded ? 'ended' : 'lost'
    }
  }

  /** From now on, a consumer counts only if it still reports the values of the write after this time. */
  bakeUntil (time: number): void {
    this.#bakeEnd = time
  }

  /** Sentences that say why consumers can be missing. */
  get gaps (): string[] {
    return this.#gaps
  }

  get isConfirmed (): boolean {
    return this.isApplied && !this.#running.some((tracked) => this.#lacksLastReport(tracked))
  }

  /** Like `isConfirmed`, but the reports after the end of `--bake` can still be missing. */
  get isApplied (): boolean {
    const running = this.#running
    const consumersMin = Math.max(this.#expected.consumersMin, this.#expectsProgram ? 1 : 0)
    const isComplete = this.#gaps.length === 0 && running.length >= consumersMin
    return isComplete && running.every((tracked) => this.#hasApplied(tracked))
  }

  /** True if the write is unconfirmed only because programs have failed with earlier or later writes. */
  get isBlameless (): boolean {
    const failedLater = ({ consumer, hadValues }: Tracked): boolean => (
      hadValues && consumer.state === 'failed' && consumer.rejected!.revision > this.#expected.revision)
    const missing = this.#running.filter((tracked) => !this.#hasApplied(tracked))
    if (this.#gaps.length > 0) return false
    return this.#tracked.size === 0 ? this.#expectsProgram : missing.length > 0 && missing.every(failedLater)
  }

  /** Null if no consumer is known. */
  get progress (): string | null {
    const running = this.#running
    const applied = running.filter((tracked) => this.#hasApplied(tracked)).length
    if (running.length === 0) return null
    return `${applied} of ${count(running.length, 'consumer')} ${applied === 1 ? 'has' : 'have'} applied revision ${this.#expected.revision}.`
  }

  /** Describes the consumers for which the write has failed for good, or returns null. */
  get rejection (): string | null {
    const { revision } = this.#expected
    const consumers = this.#running.map(({ consumer }) => consumer)
    const rejecting = consumers.filter((consumer) => this.#rejects(consumer))
    if (rejecting.length > 0) {
      const verb = rejecting.every(({ state }) => state === 'failed') ? 'failed with' : 'rejected'
      const lines = rejecting.map((consumer) => `${consumerName(consumer)}: ${consumer.rejected!.reason}`)
      return `${count(lines.length, 'consumer')} ${verb} revision ${revision}:${listOf(lines)}`
    }
    // An incomplete list can show an old report of a consumer that has moved to the missing node.
    const silent = this.#bakeEnd === null || this.#gaps.length > 0 ? [] : consumers.filter(({ state }) => state === 'silent')
    if (silent.length === 0) return null
    return `${count(silent.length, 'consumer')} fell silent after revision ${revision}:${listOf(silent.map(describe))}`
  }

  /** Describes the consumers that have moved on to other values, or returns null. */
  get replacement (): string | null {
    const replaced = this.#running.filter((tracked) => tracked.consumer.replaced && !this.#hasApplied(tracked))
    if (replaced.length === 0) return null
    const moment = this.#bakeEnd === null ? `before ${count(replaced.length, 'consumer')} confirmed it` : 'before the end of --bake'
    return `a later write or an expiry has replaced a value of revision ${this.#expected.revision} ${moment}:` +
      listOf(replaced.map(({ consumer }) => consumerName(consumer)))
  }

  /** Says what is still missing when the time is over. */
  describeTimeout (seconds: number): string {
    const { revision, consumersMin } = this.#expected
    const running = this.#running
    const lines = running.flatMap((tracked) => {
      if (tracked.absence === 'lost') return `${consumerName(tracked.consumer)}: no longer listed`
      if (!this.#hasApplied(tracked)) return describe(tracked.consumer)
      return this.#lacksLastReport(tracked) ? `${consumerName(tracked.consumer)}: no report since the end of --bake` : []
    })
    const incomplete = `list of consumers is incomplete. ${this.#gaps.join(' ')}`
    if (lines.length > 0) {
      const verb = this.#bakeEnd === null ? `did not apply revision ${revision} within ${seconds} s` : `did not stay current after revision ${revision}`
      return `${count(lines.length, 'consumer')} ${verb}:${listOf(lines)}${this.#gaps.length > 0 ? `\nThe ${incomplete}` : ''}`
    }
    if (this.#gaps.length > 0) return `cannot confirm revision ${revision}, because the ${incomplete}`
    if (running.length === 0 && this.#expectsProgram) return `no consumer runs with revision ${revision}, because they have failed or ended.`
    return `--min-consumers requires ${count(consumersMin, 'consumer')}, but the number with revision ${revision} is ${running.length}.`
  }

  /** Names the consumers about which the result says nothing. */
  get warnings (): string[] {
    const ended = [...this.#tracked.values()].filter(({ absence }) => absence === 'ended')
    const ignored = [...this.#ignored?.values() ?? []]
    const names = ended.map(({ consumer }) => consumerName(consumer))
    return [
      ended.length > 0 && `${count(ended.length, 'consumer')} ended during the wait:${listOf(names)}`,
      ignored.length > 0 && `ignored ${count(ignored.length, 'silent or failed consumer')}:${listOf(ignored.map(describe))}`,
    ].filter((text) => text !== false)
  }

  /** True if a program has ended or failed here. Then the absence of consumers is no success. */
  get #expectsProgram (): boolean {
    return this.#tracked.size > 0 || [...this.#ignored?.values() ?? []].some(({ state }) => state === 'failed')
  }

  get #running (): Tracked[] {
    return [...this.#tracked.values()].filter(({ absence }) => absence !== 'ended')
  }

  #hasStoppedEarlier (consumer: Consumer): boolean {
    if (this.#rejects(consumer)) return false
    return consumer.state === 'silent' || (consumer.state === 'failed' && consumer.rejected!.revision <= this.#expected.previous)
  }

  #rejects ({ state, lag, rejected, causedByWrite }: Consumer): boolean {
    const { previous, revision } = this.#expected
    // A pipeline that runs again must not succeed because its first attempt has already written the values.
    if (state === 'failed' && previous === revision) return true
    // A node of 0.2.0 also reports the rejection of a later write.
    return causedByWrite === true || (state === 'rejected' && (lag > 0 || rejected!.revision <= revision))
  }

  #isUpToDate (consumer: Consumer): boolean {
    return consumer.lag === 0 && !['silent', 'failed'].includes(consumer.state) && !this.#rejects(consumer)
  }

  #hasApplied ({ consumer, hadValues, absence }: Tracked): boolean {
    if (absence !== null || !this.#isUpToDate(consumer)) return false
    return consumer.replaced !== true || (hadValues && this.#bakeEnd === null)
  }

  /** A killed consumer stays current until it has missed several reports. */
  #lacksLastReport ({ reportedAt }: Tracked): boolean {
    return this.#bakeEnd !== null && reportedAt < this.#bakeEnd
  }
}

function keyOf ({ tenantId, tenant, identity, name, instance }: Consumer): string {
  return JSON.stringify([tenantId ?? tenant, identity, name, instance])
}

export function describe (consumer: Consumer): string {
  const hasOtherCause = consumer.state === 'late' && consumer.rejected !== undefined
  return `${consumerName(consumer)}${hasOtherCause ? ', possibly because of another write' : ''}: ${consumerProblem(consumer)}`
}

export function listOf (lines: string[]): string {
  const more = lines.length > listedMax ? [`and ${lines.length - listedMax} more`] : []
  return [...lines.slice(0, listedMax), ...more].map((line) => `\n  ${escapeLine(line)}`).join('')
}
