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
 * acknowledged before the read. One request to the leader is in flight, unless it is late. A request serves all reads
 * that arrived before it was sent.
 */
export class ReadBarriers {
  readonly #options: ReadBarriersOptions
  #waiting: WaitingRead[] = []
  #closed: Error | null = null
  /** The request in flight and its repetitions. Each stays valid, because a distant leader always responds late. */
  readonly #requests: { context: string, ticks: number, reads: WaitingRead[] }[] = []

  constructor (options: ReadBarriersOptions) {
    this.#options = options
  }

  wait (): Promise<void> {
    if (this.#closed !== null) return Promise.reject(this.#closed)
    return new Promise((resolve, reject) => {
      this.#waiting.push({ deadline: performance.now() + this.#options.timeoutMs, resolve, reject })
      if (this.#requests.length === 0) this.#options.wake()
    })
  }

  /** Sends a request for all waiting reads, unless another request is in flight. */
  request (): void {
    if (this.#requests.length === 0 && this.#waiting.length > 0) this.#send()
  }

  /** Call this when the database contains all entries up to the read index of the request. */
  applied (context: string): void {
    const position = this.#requests.findIndex((request) => request.context === context)
    if (position === -1) return
    for (const { reads } of this.#requests.splice(0, position + 1)) {
      for (const { resolve } of reads) resolve()
    }
    if (this.#waiting.length > 0) this.#options.wake()
  }

  /** Call this when a request was lost. The next request serves the reads of the lost request. */
  lost (context: string): void {
    if (this.#requests.at(-1)?.context !== context) return
    this.#waiting = this.#takeAll()
    this.#options.wake()
  }

  tick (): void {
    this.#retryIfLate()
    for (const request of this.#requests) request.reads = this.#rejectExpired(request.reads)
    while (this.#requests.length > 1 && this.#requests[0]!.reads.length === 0) this.#requests.shift()
    this.#waiting = this.#rejectExpired(this.#waiting)
  }

  #send (): boolean {
    const context = this.#options.requestReadIndex()
    if (context === null) return false
    this.#requests.push({ context, ticks: 0, reads: this.#waiting })
    this.#waiting = []
    return true
  }

  /** Does not retry a confirmed read, which only waits until this node has applied its index. */
  #retryIfLate (): void {
    const newest = this.#requests.at(-1)
    if (newest === undefined || this.#requests.some(({ context }) => this.#options.isConfirmed(context))) return
    if (++newest.ticks <= retryTicks) return
    const hasLeader = this.#send()
    if (!hasLeader) this.lost(newest.context)
  }

  /** Removes all reads, and returns them with the oldest first. */
  #takeAll (): WaitingRead[] {
    return [...this.#requests.splice(0).flatMap(({ reads }) => reads), ...this.#waiting.splice(0)]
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
    for (const { reject } of this.#takeAll()) reject(error)
  }
}
