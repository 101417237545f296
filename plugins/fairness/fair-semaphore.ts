import { Problem } from '../../model/problem.ts'
import { FairLimit } from './fair-limit.ts'

export interface FairSemaphoreOptions {
  /** Number of tasks that run at the same time, without the reserve. */
  turns: number
  /** Names the tasks in errors. */
  resource: string
  waitSeconds: number
  /** Returns true while an owner must not start a task. Call `wake` when this may have changed. */
  isPaused?: (owner: string) => boolean
}

const waitersMax = 20_000

/** Runs a few tasks at a time. The other tasks wait, and their owners take turns. */
export class FairSemaphore {
  readonly #options: FairSemaphoreOptions
  readonly #running: FairLimit
  readonly #waiting = new FairLimit(waitersMax)
  /** The functions that start the waiting tasks of each owner. The owners are in the order of their turns. */
  readonly #queues = new Map<string, Set<() => void>>()

  constructor (options: FairSemaphoreOptions) {
    this.#options = options
    this.#running = new FairLimit(options.turns)
  }

  /**
   * Runs a task in a turn of its owner.
   *
   * @param task can call its argument to end the turn early
   * @throws Problem SHARE_EXCEEDED if the task was not started
   */
  async run<Result> (owner: string, task: (endTurn: () => void) => Result | PromiseLike<Result>): Promise<Result> {
    if (!this.#queues.has(owner) && this.#canStart(owner)) this.#running.add(owner)
    else await this.#wait(owner)
    let hasEnded = false
    const endTurn = (): void => {
      // Without the delay, tasks that never pause would all run in one turn of the event loop.
      if (!hasEnded) setImmediate(() => this.#release(owner))
      hasEnded = true
    }
    try {
      return await task(endTurn)
    } finally {
      endTurn()
    }
  }

  /** Starts the waiting tasks for which there is room. */
  wake (): void {
    // The loop visits an owner again after it has moved to the end.
    for (const [owner, queue] of this.#queues) {
      if (!this.#canStart(owner)) continue
      const [start] = queue
      this.#queues.delete(owner)
      this.#queues.set(owner, queue)
      this.#running.add(owner)
      start!()
    }
  }

  #canStart (owner: string): boolean {
    return this.#running.hasRoom(owner) && this.#options.isPaused?.(owner) !== true
  }

  #release (owner: string): void {
    this.#running.remove(owner)
    this.wake()
  }

  #wait (owner: string): Promise<void> {
    if (!this.#waiting.hasRoom(owner)) throw this.#refusal()
    const queue = this.#queues.get(owner) ?? new Set()
    return new Promise((resolve, reject) => {
      const leave = (problem?: Problem): void => {
        clearTimeout(timer)
        queue.delete(leave)
        if (queue.size === 0) this.#queues.delete(owner)
        this.#waiting.remove(owner)
        if (problem === undefined) resolve()
        else reject(problem)
      }
      const timer = setTimeout(() => leave(this.#refusal()), this.#options.waitSeconds * 1000).unref()
      this.#queues.set(owner, queue.add(leave))
      this.#waiting.add(owner)
    })
  }

  #refusal (): Problem {
    const { resource, turns: limit } = this.#options
    const remedy = 'The request got no turn. Send fewer requests at a time, and read their responses.'
    return new Problem('SHARE_EXCEEDED', { resource, limit, remedy, retryAfterSeconds: 1 })
  }
}
