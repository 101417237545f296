import type { Problem } from '../../../model/problem.ts'

export interface ReadBarriersOptions {
  /** Requests a read index from the leader. Returns the context of the request, or null if no leader is known. */
  requestReadIndex: () => string | null
  /** Returns true if the leader has responded but this node has not applied all entries up to the read index yet. */
  isConfirmed: (context: string) => boolean
  /** Schedules a call of `ReadBarriers.request`. */
  wake: () => void
  /** Timeout of a read, including the wait for a leader and the time until this node has caught up. */
  timeoutMs: number
  /** Returns the error for reads that reach the timeout. */
  timeoutProblem: () => Problem
}

interface WaitingRead {
  /** A value of `performance.now()`. */
  deadline: number
  resolve: () => void
  reject: (error: Error) => void
}

/** A request without a response is repeated after this number of ticks, because messages can be lost. */
const retryTicks = 3

/**
 * Linearizable reads (Raft thesis, section 6.4). Each read waits until this node has applied every write that was
 * acknowledged before the read. At most one request to the leader is in flight. The request serves all reads that
 * arrived before it was sent.
 */
export class ReadBarriers {
  readonly #options: ReadBarriersOptions
  #waiting: WaitingRead[] = []
  #closed: Error | null = null
  #request: { context: string, ticks: number, reads: WaitingRead[] } | null = null

  constructor (options: ReadBarriersOptions) {
    this.#options = options
  }

  wait (): Promise<void> {
    if (this.#closed !== null) return Promise.reject(this.#closed)
    return new Promise((resolve, reject) => {
      this.#waiting.push({ deadline: performance.now() + this.#options.timeoutMs, resolve, reject })
      if (this.#request === null) this.#options.wake()
    })
  }

  /** Sends a request for all waiting reads, unless another request is in flight. */
  request (): void {
    if (this.#request !== null || this.#waiting.length === 0) return
    const context = this.#options.requestReadIndex()
    if (context === null) return
    this.#request = { context, ticks: 0, reads: this.#waiting }
    this.#waiting = []
  }

  /** Call this when the database contains all entries up to the read index of the request. */
  applied (context: string): void {
    if (this.#request?.context !== context) return
    const { reads } = this.#request
    this.#request = null
    for (const { resolve } of reads) resolve()
    if (this.#waiting.length > 0) this.#options.wake()
  }

  /** Call this when a request was lost. The next request serves the reads of the lost request. */
  lost (context: string): void {
    if (this.#request?.context !== context) return
    this.#waiting = [...this.#request.reads, ...this.#waiting]
    this.#request = null
    this.#options.wake()
  }

  tick (): void {
    this.#retryIfLost()
    if (this.#request !== null) this.#request.reads = this.#rejectExpired(this.#request.reads)
    this.#waiting = this.#rejectExpired(this.#waiting)
  }

  /** Does not retry a confirmed read. A retry would return a newer index, and a slow node might never reach it. */
  #retryIfLost (): void {
    const request = this.#request
    if (request === null || this.#options.isConfirmed(request.context)) return
    if (++request.ticks > retryTicks) this.lost(request.context)
  }

  /** Rejects the reads that reached their deadline, and returns the others. */
  #rejectExpired (reads: WaitingRead[]): WaitingRead[] {
    const now = performance.now()
    if (reads[0] === undefined || reads[0].deadline > now) return reads
    const error = this.#options.timeoutProblem()
    for (const { reject } of reads.filter(({ deadline }) => deadline <= now)) reject(error)
    return reads.filter(({ deadline }) => deadline > now)
  }

  /** Rejects all waiting reads, and all later ones. */
  close (error: Error): void {
    this.#closed ??= error
    const reads = [...this.#request?.reads ?? [], ...this.#waiting]
    this.#request = null
    this.#waiting = []
    for (const { reject } of reads) reject(error)
  }
}
