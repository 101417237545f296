import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { builtFile, isBuilt } from '../../../lib/built-file.ts'
import { FairQueue, type QueuePath } from '../../../lib/pacing/fair-queue.ts'
import type { Job, JobResult } from './job.ts'

interface Waiting {
  path: QueuePath
  /** Returns null if the job is no longer needed. */
  start: () => Job | null
  resolve: (result: JobResult | null) => void
  reject: (error: Error) => void
}

/** A worker needs about 30 MB, so it ends when it has no jobs. */
const idleMs = 300_000

/** A worker that exceeds its own limits by this time is ended. This time includes its start. */
const graceMs = 30_000

/** A worker thread with a queue of jobs. The thread starts with the first job. */
export class Lane {
  readonly #heapMegabytesMax: number
  readonly #queue = new FairQueue<Waiting>()
  #worker: Worker | null = null
  #idle: NodeJS.Timeout | undefined
  #isClosed = false

  constructor (heapMegabytesMax: number) {
    this.#heapMegabytesMax = heapMegabytesMax
  }

  /** Number of running and waiting jobs. */
  get size (): number {
    return this.#queue.size
  }

  /**
   * Resolves to null if the job did not run. Rejects if the worker fails.
   *
   * @param path the tenant whose turn the job uses
   * @param start called when it is the turn of the job
   */
  run (path: QueuePath, start: Waiting['start']): Promise<JobResult | null> {
    return new Promise((resolve, reject) => {
      this.#queue.add(path, { path, start, resolve, reject })
      if (this.#queue.size === 1) void this.#runAll()
    })
  }

  async close (): Promise<void> {
    this.#isClosed = true
    await this.#stop()
  }

  async #runAll (): Promise<void> {
    clearTimeout(this.#idle)
    while (this.#queue.size > 0) {
      const waiting = this.#queue.peek()!
      const { path, start, resolve, reject } = waiting
      const job = this.#isClosed ? null : start()
      if (job === null) resolve(null)
      else await this.#send(job).then(resolve, reject)
      this.#queue.delete(path, waiting)
    }
    this.#idle = setTimeout(() => { void this.#stop() }, idleMs).unref()
  }

  async #send (job: Job): Promise<JobResult | null> {
    const ended = new AbortController()
    const timer = setTimeout(() => ended.abort(), 4 * job.limitMs + graceMs)
    const abort = (): void => ended.abort()
    try {
      const worker = this.#worker ??= startWorker(this.#heapMegabytesMax)
      worker.once('exit', abort).postMessage(job)
      const [result] = await once(worker, 'message', { signal: ended.signal })
      worker.off('exit', abort)
      return result as JobResult
    } catch (error) {
      if (this.#isClosed) return null
      void this.#stop()
      const isOver = ['ABORT_ERR', 'ERR_WORKER_OUT_OF_MEMORY'].includes((error as NodeJS.ErrnoException).code ?? '')
      if (isOver) return { result: 'too-slow' }
      throw error
    } finally {
      clearTimeout(timer)
    }
  }

  async #stop (): Promise<void> {
    const worker = this.#worker
    this.#worker = null
    await worker?.terminate()
  }
}

function startWorker (maxOldGenerationSizeMb: number): Worker {
  const url = builtFile(`plugins/features/schemas/${isBuilt() ? 'worker' : 'source-worker'}.js`)
  const worker = new Worker(url, { execArgv: [], resourceLimits: { maxOldGenerationSizeMb } })
  // `#send` reports the errors of a job. A worker that is being ended can also fail.
  return worker.on('error', () => {})
}
