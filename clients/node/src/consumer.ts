import { randomInt, randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { parse } from 'node:path'
import { inspect, isDeepStrictEqual } from 'node:util'
import { assertName, assertTimeout } from './checks.ts'
import { ConsumerProbe } from './consumer-probe.ts'
import { Listeners, type Call } from './listeners.ts'
import type { Readiness } from './readiness.ts'
import { readCounts, type CountRequests, type RequestCounts } from './request-counts.ts'
import type { Step } from './step.ts'
import { TrialHistory } from './trial-history.ts'
import type { Rejected, Rejection } from './validation.ts'

/** Identifies a replica in the list of the consumers of its tenant. */
export interface ConsumerOptions {
  /** Name of the service, with at most 128 characters. Default: the file name of the program. */
  name?: string | undefined
  /**
   * Distinguishes the processes of a service, with at most 128 characters. Default: host name, process id and a random
   * number.
   */
  instance?: string | undefined
  /** Up to 32 collections that the program uses. Writers to other collections do not wait for it. Default: all. */
  collections?: readonly string[] | undefined
  /** If true, a step counts as applied only after `replica.confirm`. Default: when all listeners have finished it. */
  manual?: boolean | undefined
  /** False for a program that does not use the values of the replica while it runs. It gets only the last write. */
  trials?: false | undefined
  /**
   * True for a program that does its work and ends. It gets no trials, and no write waits for it.
   * End it with `close` after a success, and with `fail` after a failure.
   */
  job?: boolean | undefined
  /**
   * Checks whether the program works. The replica calls it every two seconds, and confirms a change
   * only after it has passed. It fails if it returns false, throws or takes five seconds, after
   * which the signal aborts. Everyone who can read the tenant sees the message of an error.
   */
  ready?: ((signal: AbortSignal) => boolean | void | Promise<boolean | void>) | undefined
  /** The time in which `ready` must pass after the start or a change. Default: two minutes. */
  readyTimeoutMs?: number | undefined
  /**
   * Returns the requests that the program has served, or undefined if they are unknown at the moment. A rollout then
   * compares the instances with a change with the others. Each report calls it, about every five seconds.
   */
  requests?: (() => RequestCounts | undefined) | undefined
  /**
   * For a manual consumer through which a controller reports. The id survives its restarts.
   *
   * @internal
   */
  controlled?: { id: string, role: 'workload' | 'spare' | 'job' } | undefined
}

/** The parts of a replica that a probe needs. */
interface Owner {
  copyRevision: () => number
  requestReport: () => void
}

/** The body of `POST /tenants/{tenant}/consumers`. */
export interface Report {
  name: string
  instance: string
  revision: number
  collections?: readonly string[] | undefined
  inherit?: true | undefined
  /** The id of the trial in the state of `revision`. */
  trial?: string | undefined
  rejected?: Rejected | undefined
  keepsSealed?: readonly string[] | undefined
  readiness?: Readiness | undefined
  requests?: RequestCounts | undefined
  job?: true | undefined
  workload?: true | undefined
  spare?: true | undefined
  intervalSeconds?: number | undefined
}

const nameLengthMax = 128
const collectionsMax = 32
const reasonLengthMax = 1000

/**
 * A controller has hundreds of consumers. They report each change at once, so periodic reports matter only at the end
 * of a stage or a watch. The watch of a last write is shorter than `afterMs`.
 */
const quiet = { afterMs: 90_000, intervalSeconds: 30 }

/** Two containers can have the same host name and the same process id. */
export function newInstance (): string {
  return `${shorten(hostname(), nameLengthMax - 30)}:${process.pid}:${randomInt(1e7, 1e8)}`
}

/** Tracks which revision the program has applied, and which it has rejected. */
export class Consumer {
  /** Links the streams to the reports, so that nodes notice when the process ends. */
  readonly headers: { 'changewell-consumer': string }
  /** The headers of the streams, which also ask for trials. */
  readonly streamHeaders: Record<string, string>
  readonly trials = new TrialHistory()
  /** Stays empty for a manual consumer. */
  readonly listeners = new Listeners()
  /** Null without the option `ready`. */
  readonly probe: ConsumerProbe | null
  readonly #identity: Omit<Report, 'revision' | 'rejected'>
  readonly #isManual: boolean
  /** Revision of the last step that concerns the program. */
  #step = 0
  #confirmed = 0
  #rejected: Report['rejected']
  #readiness: Readiness | undefined
  #keepsSealed: readonly string[] = []
  /** The time of the last step or new state. */
  #activeAt = 0
  #countRequests: CountRequests | undefined

  /** @throws TypeError if an option is invalid */
  constructor (options: ConsumerOptions, inherit: boolean, owner: Owner) {
    const {
      name = labelOf(parse(process.argv[1] ?? '').name) || 'node',
      instance = newInstance(),
      collections,
      controlled,
    } = options
    this.headers = { 'changewell-consumer': controlled?.id ?? randomUUID() }
    for (const [option, text] of Object.entries({ name, instance })) {
      assertName(`The option "consumer.${option}"`, text)
      if (labelOf(text) !== text) {
        throw new TypeError(`The option "consumer.${option}" must have at most ${nameLengthMax} characters, and no control characters`)
      }
    }
    // A node would refuse each report, and the replica ignores such errors.
    if (collections !== undefined && !(Array.isArray(collections) && collections.length <= collectionsMax)) {
      throw new TypeError(`The option "consumer.collections" must be an array of at most ${collectionsMax} names. Omit it for all collections.`)
    }
    for (const collection of collections ?? []) assertName('The name of a collection', collection)
    // The header must have the same names as the reports, but UTF-8 cannot encode unpaired surrogates.
    const names = { name: Buffer.from(name).toString(), instance: Buffer.from(instance).toString() }
    const announcement = new URLSearchParams({ id: this.headers['changewell-consumer'], ...names })
    const job = options.job === true || undefined
    const takesTrials = options.trials !== false && !job
    this.streamHeaders = { ...this.headers, ...takesTrials && { 'changewell-trials': String(announcement) } }
    const role = controlled && { [controlled.role]: true }
    this.#identity = { ...names, collections, inherit: inherit || undefined, job, ...role }
    this.#isManual = options.manual === true
    if (options.requests !== undefined) this.countRequestsWith(options.requests)
    this.probe = this.#probeOf(options, owner)
    if (this.probe !== null || controlled !== undefined) this.#readiness = { state: 'starting' }
  }

  #probeOf ({ ready, readyTimeoutMs }: ConsumerOptions, owner: Owner): ConsumerProbe | null {
    if (readyTimeoutMs !== undefined) assertTimeout(readyTimeoutMs, 'consumer.readyTimeoutMs')
    if (ready === undefined) return null
    if (typeof ready !== 'function') {
      throw new TypeError(`The option "consumer.ready" must be a function, but it is ${inspect(ready)}`)
    }
    return new ConsumerProbe({
      check: ready,
      timeoutMs: readyTimeoutMs,
      applied: () => this.#appliedOf(owner.copyRevision()),
      onUpdate: (readiness, hasConfirmed) => {
        if (this.setReadiness(readiness) || hasConfirmed) owner.requestReport()
      },
    })
  }

  /** @throws TypeError if the consumer already has such a function */
  countRequestsWith (count: CountRequests): void {
    if (typeof count !== 'function') {
      throw new TypeError(`The option "consumer.requests" must be a function, but it is ${inspect(count)}`)
    }
    if (this.#countRequests !== undefined) {
      throw new TypeError('The replica already counts requests. Remove "consumer.requests" or "countRequests".')
    }
    this.#countRequests = count
  }

  requests (): RequestCounts | undefined {
    return this.#countRequests && readCounts(this.#countRequests)
  }

  /**
   * Call this method for the first copy, which the program must apply like a step.
   *
   * @param before the revision of the copy before the step
   */
  start (revision: number, before = 0): void {
    this.probe?.add(revision, before < revision ? this.#appliedOf(before) : 0)
    // A trial can end or return at the same revision. The earlier confirmation was about other values.
    if (revision === before) this.#confirmed = Math.max(0, Math.min(this.#confirmed, revision - 1))
    // After a restore, earlier revisions belong to another history.
    if (revision < this.#step) {
      this.#confirmed = 0
      this.listeners.failure = null
    }
    if (revision < this.#step || !this.#isManual) this.#rejected = undefined
    this.#step = revision
    this.#activeAt = performance.now()
  }

  /**
   * Call this method before the program sees the step.
   *
   * @param before the revision of the copy before the step
   * @returns null unless the confirmation depends on the listeners
   */
  add (step: Step, before: number): Call | null {
    const { revision } = step
    const { collections } = this.#identity
    const changes = step.changes.filter(({ collection }) => collections?.includes(collection) ?? true)
    if (changes.length === 0) return null
    // A loop can still be busy after this step has ended a rejection. It must not confirm the rejected state.
    const limit = Math.min((this.#rejected?.revision ?? Infinity) - 1, this.listeners.failure?.applied ?? Infinity)
    const applied = Math.max(0, Math.min(before < revision ? before : 0, limit))
    this.start(revision, before)
    if (this.#isManual) return null
    const call = { revision, applied, changes }
    this.listeners.begin(call)
    return call
  }

  confirm (revision: number): void {
    this.#confirmed = Math.max(this.#confirmed, revision)
    if (this.#rejected !== undefined && revision >= this.#rejected.revision) this.#rejected = undefined
    if (revision >= (this.listeners.failure?.revision ?? Infinity)) this.listeners.failure = null
  }

  reject (revision: number, reason: string): void {
    this.#confirmed = Math.max(0, Math.min(this.#confirmed, revision - 1))
    this.#rejected = this.#rejectionOf({ revision, reason })
  }

  /** Returns true if the program needs the committed values back. A spare serves no one. */
  failsWith (trialId: string | undefined): boolean {
    if (trialId === undefined || this.#identity.spare) return false
    // After a failed script of `sync`, the trial stays in the files.
    return this.#readiness?.state === 'unready' || (this.#isManual && this.#rejected?.trial === trialId)
  }

  /** Returns true if there was a rejection. */
  withdrawRejection (): boolean {
    const hasRejected = this.#rejected !== undefined
    this.#rejected = undefined
    return hasRejected
  }

  /** Returns true if the state is new. */
  setReadiness (readiness: Readiness | undefined): boolean {
    const { state, reason, blocked } = readiness ?? {}
    const isNew = state !== this.#readiness?.state || blocked !== this.#readiness?.blocked
    if (isNew) this.#activeAt = performance.now()
    const failure = state !== 'ready' && reason !== undefined && { reason: reasonText(reason), ...blocked && { blocked } }
    this.#readiness = state && { state, ...failure }
    return isNew
  }

  /** Keeps the usual interval of reports for a while. Returns true if it may have been longer. */
  stayActive (): boolean {
    const wasQuiet = performance.now() - this.#activeAt > quiet.afterMs
    this.#activeAt = performance.now()
    return wasQuiet
  }

  /** Returns true if the list is new. */
  setKeepsSealed (collections: readonly string[]): boolean {
    const before = this.#keepsSealed
    this.#keepsSealed = [...new Set(collections)].sort().slice(0, collectionsMax)
    return !isDeepStrictEqual(before, this.#keepsSealed)
  }

  /**
   * @param copyRevision the revision of the copy, which also advances without a step
   * @param rejectedTrial does not limit the reported revision, because the copy continues without this trial
   */
  report (copyRevision: number, rejectedTrial: Rejected | null = null): Report {
    const { failure } = this.listeners
    const rejected = this.#rejected ?? (failure === null ? undefined : this.#rejectionOf(failure))
    const revision = Math.min(this.#appliedOf(copyRevision), this.probe?.limit ?? Infinity)
    // A report has room for one rejection, so it names the newer one.
    const isTrialNewer = rejectedTrial !== null && rejectedTrial.revision > (rejected?.revision ?? -1)
    const newest = isTrialNewer ? rejectedTrial : rejected
    const trial = this.trials.idAt(revision)
    const { workload, spare } = this.#identity
    const isIdle = trial === undefined && (this.#readiness?.state ?? 'ready') === 'ready'
    const isQuiet = (workload ?? spare) && isIdle && performance.now() - this.#activeAt > quiet.afterMs
    return {
      ...this.#identity,
      revision,
      trial,
      rejected: newest && reportable(newest),
      readiness: this.#readiness,
      ...this.#keepsSealed.length > 0 && { keepsSealed: this.#keepsSealed },
      ...isQuiet && { intervalSeconds: quiet.intervalSeconds },
    }
  }

  /** Returns the report for a state that has not passed the validation. */
  reportOf (rejection: Rejection): Report {
    return { ...this.report(rejection.acceptedRevision), rejected: reportable(rejection) }
  }

  /** Returns the revision that the program has applied and not rejected. */
  #appliedOf (copyRevision: number): number {
    const { failure, applied } = this.listeners
    const isUnconfirmed = this.#isManual && this.#confirmed < this.#step
    const confirmed = isUnconfirmed ? this.#confirmed : Math.max(this.#confirmed, applied)
    const rejected = (this.#rejected ?? failure)?.revision ?? Infinity
    return Math.max(0, Math.min(copyRevision, confirmed, rejected - 1))
  }

  #rejectionOf ({ revision, reason }: Rejected): Rejected {
    return { revision, reason, trial: this.trials.idAt(revision) }
  }
}

function reportable ({ revision, reason, trial }: Rejected): Rejected {
  return { revision, reason: reasonText(reason), trial }
}

/** Returns the part of a text that a node accepts as a name. */
function labelOf (text: string): string {
  return shorten(text.replace(/\p{Cc}/gu, ''), nameLengthMax)
}

/** A node refuses unpaired surrogates. */
function reasonText (text: string): string {
  return shorten(text, reasonLengthMax).replace(/\p{Surrogate}/gu, '\ufffd')
}

/** Does not split a surrogate pair. */
function shorten (text: string, lengthMax: number): string {
  return [...text.slice(0, 2 * lengthMax)].slice(0, lengthMax).join('')
}
