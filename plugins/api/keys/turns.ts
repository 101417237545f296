import { Problem } from '../../../model/problem.ts'
import { FairLimit } from '../../fairness/fair-limit.ts'

export interface TurnsOptions {
  waitSeconds: number
  waitersMax: number
}

/** Lets one task at a time work on each name, in the order of arrival. */
export class Turns {
  readonly #options: TurnsOptions
  /** The waiting tasks of each name that is in use. */
  readonly #queues = new Map<string, Set<() => void>>()
  readonly #waiting: FairLimit

  constructor (options: TurnsOptions) {
    this.#options = options
    this.#waiting = new FairLimit(options.waitersMax)
  }

  /**
   * Waits for the turn. Returns the function that ends it.
   *
   * @throws Problem LOCK_TIMEOUT, TOO_MANY_WAITERS
   */
  async take (name: string, owner: string): Promise<() => void> {
    const queue = this.#queues.get(name)
    if (queue === undefined) this.#queues.set(name, new Set())
    else await this.#wait(queue, owner)
    return () => {
      const [next] = this.#queues.get(name)!
      if (next === undefined) this.#queues.delete(name)
      else next()
    }
  }

  #wait (queue: Set<() => void>, owner: string): Promise<void> {
    const { waitSeconds, waitersMax } = this.#options
    if (!this.#waiting.hasRoom(owner)) throw new Problem('TOO_MANY_WAITERS', { limit: waitersMax })
    return new Promise((resolve, reject) => {
      const leave = (problem?: Problem): void => {
        clearTimeout(timer)
        queue.delete(leave)
        this.#waiting.remove(owner)
        if (problem === undefined) resolve()
        else reject(problem)
      }
      const timer = setTimeout(() => leave(new Problem('LOCK_TIMEOUT', { waitSeconds })), waitSeconds * 1000)
      queue.add(leave)
      this.#waiting.add(owner)
    })
  }
}
