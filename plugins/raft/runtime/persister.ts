import type { Snapshot } from '../core/index.ts'
import type { LogError, LogErrorCode, WriteAheadLog } from '../log/index.ts'
import type { PersistRequest } from './driver.ts'

export interface PersisterOptions {
  log: WriteAheadLog
  /** Durably replaces the state machine and the log with a downloaded snapshot. */
  install: (snapshot: Snapshot) => Promise<void>
  /** Called after the callbacks of finished requests. */
  onDone: () => void
  /**
   * Called with an error when the log rejects an append, for example because the disk is full. Called with null before
   * the log tries the append again.
   */
  onRefused: (error: Error | null) => void
  /** The disk failed. The node cannot write until it is restarted. */
  onFailure: (error: Error) => void
}

interface QueuedRequest {
  request: PersistRequest
  done: () => void
  isStarted: boolean
  isDurable: boolean
}

/** After these errors the log is unchanged, and the append can be retried. */
const retryableErrors = new Set<LogErrorCode>(['LOG_FULL', 'LOG_NO_SEGMENT'])

const retryMs = 250

/**
 * Makes the driver's requests durable, in order. The log combines waiting requests into one write. If the disk is full,
 * requests wait until there is space.
 */
export class Persister {
  readonly #options: PersisterOptions
  readonly #queue: QueuedRequest[] = []
  #retry: NodeJS.Timeout | null = null
  #closed = false

  constructor (options: PersisterOptions) {
    this.#options = options
  }

  persist (request: PersistRequest, done: () => void): void {
    this.#queue.push({ request, done, isStarted: false, isDurable: false })
    this.#startQueued()
  }

  close (): void {
    this.#closed = true
    if (this.#retry !== null) clearTimeout(this.#retry)
  }

  /**
   * Starts requests in parallel, except for snapshots. A snapshot replaces the log, so no other request may run during
   * its installation.
   */
  #startQueued (): void {
    if (this.#retry !== null) return
    for (const [at, queued] of this.#queue.entries()) {
      const { request: { snapshot }, isStarted } = queued
      if (snapshot !== null && at > 0) return
      if (!isStarted) this.#start(queued)
      if (snapshot !== null) return
    }
  }

  #start (queued: QueuedRequest): void {
    queued.isStarted = true
    const { request } = queued
    // A request that needs no sync contains only the commit index, which the leader sends again after a restart.
    const written = request.mustSync ? this.#write(request) : Promise.resolve()
    written.then(
      () => {
        queued.isDurable = true
        this.#finish()
      },
      (error: LogError) => this.#onError(queued, error))
  }

  async #write ({ snapshot, hardState, entries }: PersistRequest): Promise<void> {
    if (snapshot !== null) await this.#options.install(snapshot)
    const request = { entries: [...entries] }
    if (hardState !== null || entries.length > 0) {
      await this.#options.log.append(hardState === null ? request : { ...request, hardState })
    }
  }

  /** Runs the callbacks of durable requests, in the order of the requests. */
  #finish (): void {
    let isAnyDone = false
    while (this.#queue[0]?.isDurable === true) {
      this.#queue.shift()!.done()
      isAnyDone = true
    }
    if (!isAnyDone) return
    this.#startQueued()
    this.#options.onDone()
  }

  #onError (queued: QueuedRequest, error: LogError): void {
    if (this.#closed) return
    if (!retryableErrors.has(error.code)) return this.#options.onFailure(error)
    queued.isStarted = false
    if (this.#retry !== null) return
    this.#options.onRefused(error)
    // The log rejects all waiting appends together, so they are retried together and in order.
    this.#retry = setTimeout(() => {
      this.#retry = null
      this.#options.onRefused(null)
      this.#startQueued()
    }, retryMs)
  }
}
