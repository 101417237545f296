import { Problem } from '../../model/problem.ts'
import { FairLimit } from './fair-limit.ts'
import { WaitingRoom } from './waiting-room.ts'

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
  readonly #waiting: WaitingRoom

  constructor (options: FairSemaphoreOptions) {
    this.#options = options
    this.#running = new FairLimit(options.turns)
    this.#waiting = new WaitingRoom({ waitersMax, waitSeconds: options.waitSeconds, refusal: () => this.#refusal() })
  }

  /**
   * Runs a task in a turn of its owner.
   *
   * @param task can call its argument to end the turn early
   * @throws Problem SHARE_EXCEEDED if the task was not started
   */
  async run<Result> (owner: string, task: (endTurn: () => void) => Result | PromiseLike<Result>): Promise<Result> {
    if (this.#waiting.firstOf(owner) === undefined && this.#canStart(owner)) this.#running.add(owner)
    else await this.#waiting.wait(owner)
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
    for (const owner of this.#waiting.lines) {
      if (!this.#canStart(owner)) continue
      this.#running.add(owner)
      const admit = this.#waiting.firstOf(owner)!
      admit()
    }
  }

  #canStart (owner: string): boolean {
    return this.#running.hasRoom(owner) && this.#options.isPaused?.(owner) !== true
  }

  #release (owner: string): void {
    this.#running.remove(owner)
    this.wake()
  }

  #refusal (): Problem {
    const { resource, turns: limit } = this.#options
    const remedy = 'The request got no turn. Send fewer requests at a time, and read their responses.'
    return new Problem('SHARE_EXCEEDED', { resource, limit, remedy, retryAfterSeconds: 1 })
  }
}
