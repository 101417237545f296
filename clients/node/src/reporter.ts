import type { Report } from './consumer.ts'
import { ChangewellError } from './error.ts'
import type { Answer, FeedSocket } from './feed-socket.ts'
import { bodyOf, type Http } from './http.ts'
import { onNaturalEnd } from './natural-end.ts'
import type { CountRequests } from './request-counts.ts'
import { warn } from './warn.ts'

/** Only `run` and `sync` know why their program ends. See docs/internals/readiness.md. */
export interface Ending {
  endedBy?: 'request' | 'program' | undefined
}

interface Source {
  /** Returns the current report, or null while no node confirms the copy. */
  next: () => { tenantId: string, report: Report } | null
  requests: CountRequests
}

type Body = Report & Ending & { stopped?: true, failed?: true }

const gapMs = 250
const intervalMsDefault = 30_000
const intervalMsMax = 3_600_000
const firstRetryMs = 1000
const retryMsMax = 30_000
/** A node without the route may be upgraded later. */
const unsupportedMs = 600_000
/** Behind a load balancer, a node of 0.5.0 can be upgraded while the stream stays open. */
const olderNodeMs = 60_000
const closeMsMax = 500
/** A process that still runs this long after its goodbye has found new work, and reports again. */
const afterGoodbyeMs = 1000
/** A writer may be waiting for the report of a failure. */
const failMsMax = 3000

/** Sends the reports of a consumer, one at a time. Ignores all errors, and does not keep the process running. */
export class Reporter {
  readonly #http: Http
  readonly #headers: Record<string, string>
  readonly #source: Source
  /** Ends the current request. */
  #abort = new AbortController()
  #timer: NodeJS.Timeout | undefined
  #request: Promise<void> | null = null
  #isDue = false
  #isHeld = false
  /** The WebSocket of the last stream. It outlasts the replica until the goodbye has its answer. */
  #socket: FeedSocket | null = null
  #closed: Promise<boolean> | null = null
  /** The goodbye at the natural end of the process. Null again after the next report. */
  #goodbye: Promise<void> | null = null
  #isLeaving = false
  #removeHook: (() => void) | undefined
  #isSupported = true
  #failures = 0
  #intervalMs = intervalMsDefault
  /** The earliest time of the next request, as in `performance.now()`. */
  #notBefore = 0
  /** Until this time, reports omit the fields that nodes of 0.5.0 refuse. */
  #omitUntil = 0

  constructor (http: Http, headers: Record<string, string>, source: Source) {
    this.#http = http
    this.#headers = { ...headers, 'content-type': 'application/json' }
    this.#source = source
  }

  /** Sends a report after the current turn of the event loop, or as soon as the rate allows. */
  request (): void {
    if (this.#isDue) return
    this.#isDue = true
    if (this.#request === null) this.#schedule()
  }

  /** Delays all reports except a goodbye until `restart`, because they would open a second connection. */
  hold (): void {
    this.#isHeld = true
    clearTimeout(this.#timer)
  }

  /**
   * Reports at once on a new connection. The delays and the open request belong to the earlier one.
   *
   * @param socket null if the stream is not a WebSocket
   */
  restart (socket: FeedSocket | null): void {
    if (this.#closed !== null) return socket?.destroy()
    this.#isHeld = false
    this.#omitUntil = 0
    this.#socket = socket
    if (socket !== null) socket.onAnswer = (answer) => this.#handleAnswer(answer)
    if (this.#isLeaving) return
    this.#abort.abort()
    this.#failures = 0
    this.#notBefore = 0
    this.#isDue = false
    this.request()
  }

  /**
   * Reports that the consumer has stopped. Gives up if the node is slow.
   *
   * @returns true if a node has accepted the report
   */
  close (ending: Ending & { failed?: true }, limitMs = ending.failed ? failMsMax : closeMsMax): Promise<boolean> {
    this.#removeHook?.()
    this.#closed ??= this.#sendLast(ending, limitMs).finally(() => this.#socket?.destroy())
    return this.#closed
  }

  /** The replica stays open, because another listener for `beforeExit` can continue the program. */
  #leave (): void {
    if (this.#goodbye !== null) return
    this.#isLeaving = true
    this.#goodbye = this.#sendLast({}, closeMsMax).then(() => {
      this.#isLeaving = false
      this.#notBefore = performance.now() + afterGoodbyeMs
      this.#schedule()
    })
  }

  async #sendLast ({ failed, endedBy }: Ending & { failed?: true }, limitMs: number): Promise<boolean> {
    clearTimeout(this.#timer)
    const last = this.#source.next()
    const limit = new AbortController()
    let timer: NodeJS.Timeout | undefined
    const isAccepted = await new Promise<boolean>((resolve) => {
      timer = setTimeout(resolve, limitMs, false)
      // An earlier report that arrives later would revive the consumer.
      void Promise.all([this.#request, this.#goodbye]).then(async () => {
        if (last === null || !this.#isSupported) return resolve(false)
        // On a WebSocket, the refusal of an unknown field does not show that it answers a goodbye.
        const report = { ...forRelease5(last.report), stopped: true, endedBy } as const
        // A node of 0.2.0 refuses the field `failed`. It lists the consumer as rejecting instead.
        const isSent = failed === true && await this.#send(last.tenantId, { ...report, failed }, limit.signal)
        resolve(isSent || await this.#send(last.tenantId, report, limit.signal))
      })
    })
    clearTimeout(timer)
    limit.abort()
    this.#abort.abort()
    return isAccepted
  }

  #schedule (): void {
    if (this.#closed !== null || this.#isLeaving || this.#isHeld) return
    clearTimeout(this.#timer)
    // Reports that arrive together, at a full second, cost a node less.
    const periodicMs = this.#intervalMs - Date.now() % 1000
    const delayMs = Math.max(this.#isDue ? 0 : periodicMs, this.#notBefore - performance.now())
    this.#timer = setTimeout(() => this.#report(), delayMs).unref()
  }

  #report (): void {
    this.#isDue = false
    const next = this.#source.next()
    if (next === null) return
    this.#notBefore = performance.now() + gapMs
    this.#goodbye = null
    this.#removeHook ??= onNaturalEnd(() => this.#leave())
    this.#abort = new AbortController()
    const isOlderNode = performance.now() < this.#omitUntil
    const report = isOlderNode ? forRelease5(next.report) : { ...next.report, requests: this.#source.requests() }
    this.#request = this.#send(next.tenantId, report, this.#abort.signal).then(() => {
      this.#request = null
      this.#schedule()
    })
  }

  #handleAnswer ({ reportSeconds, problem }: Answer): void {
    if (problem?.code === 'INVALID_FIELD' && performance.now() >= this.#omitUntil) {
      this.#omitUntil = performance.now() + olderNodeMs
      this.#notBefore = 0
      this.#isDue = true
    }
    if (reportSeconds > 0) this.#intervalMs = Math.min(intervalMsMax, reportSeconds * 1000)
    if (this.#request === null) this.#schedule()
  }

  /** Returns true if the report is sent. A goodbye must also have been accepted. */
  async #send (tenantId: string, report: Body, signal: AbortSignal): Promise<boolean> {
    try {
      const isSent = await this.#socket?.report(report, { tenantId, token: await this.#http.token() }, signal)
      if (isSent !== true) await this.#post(tenantId, report, signal)
      this.#isSupported = true
      this.#failures = 0
      return true
    } catch (error) {
      if (signal.aborted) return false
      const { code, status, retryAfterMs } = ChangewellError.from(error)
      if (status === 400 && forRelease5(report) !== report) {
        this.#omitUntil = performance.now() + olderNodeMs
        return await this.#send(tenantId, forRelease5(report), signal)
      }
      // Nodes up to 0.4.0 refuse these fields. The next report can reach a newer node.
      const { readiness, job, endedBy, workload, spare, ...older } = report
      const hasNewFields = (readiness ?? job ?? endedBy) !== undefined
      if (status === 400 && workload) warn('A node has refused the report of a workload. Until all nodes run 0.5.0, failing pods cause no undo.')
      if (status === 400 && hasNewFields) return await this.#send(tenantId, older, signal)
      this.#isSupported = code !== 'ROUTE_NOT_FOUND' && status !== 405
      const backoffMs = Math.min(this.#intervalMs, retryMsMax, firstRetryMs * 2 ** this.#failures++)
      const retryMs = Math.max(retryAfterMs, backoffMs)
      this.#notBefore = performance.now() + (this.#isSupported ? retryMs : unsupportedMs)
      this.#isDue = true
      return false
    }
  }

  async #post (tenantId: string, report: Body, signal: AbortSignal): Promise<void> {
    const response = await this.#http.send(this.#http.nodes.current, `/tenants/${tenantId}/consumers`, {
      method: 'POST', headers: this.#headers, body: JSON.stringify(report), signal, isForCopy: true,
    })
    this.#handleAnswer(JSON.parse(await bodyOf(response)))
  }
}

/** Omits the fields that nodes of 0.5.0 refuse. Returns the same object if it has none. */
function forRelease5 (report: Body): Body {
  const { keepsSealed, requests, rejected } = report
  if ((keepsSealed ?? requests ?? rejected?.cutOff) === undefined) return report
  const older = rejected && { ...rejected, cutOff: undefined }
  return { ...report, keepsSealed: undefined, requests: undefined, rejected: older }
}
