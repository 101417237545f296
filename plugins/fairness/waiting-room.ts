import { FairQueue } from '../../lib/pacing/fair-queue.ts'
import { FairLimit } from './fair-limit.ts'

export interface WaitingRoomOptions {
  waitersMax: number
  waitSeconds: number
  refusal: (cause: 'full' | 'timeout') => Error
}

/** Named lines of waiting tasks, with a timeout. The owners of the tasks share the places. */
export class WaitingRoom {
  readonly #options: WaitingRoomOptions
  readonly #places: FairLimit
  readonly #queue = new FairQueue<() => void>()

  constructor (options: WaitingRoomOptions) {
    this.#options = options
    this.#places = new FairLimit(options.waitersMax)
  }

  /** See `FairQueue.owners`. */
  get lines (): Iterable<string> {
    return this.#queue.owners as Iterable<string>
  }

  /** Returns the function that admits the first task of a line, if a task waits there. */
  firstOf (line: string): (() => void) | undefined {
    return this.#queue.peek(line)
  }

  /** Resolves when the task is admitted. Otherwise, throws the refusal. */
  wait (owner: string, line = owner): Promise<void> {
    const { waitSeconds, refusal } = this.#options
    if (!this.#places.hasRoom(owner)) throw refusal('full')
    return new Promise((resolve, reject) => {
      const leave = (isAdmitted = true): void => {
        clearTimeout(timer)
        this.#queue.delete([line], leave, isAdmitted)
        this.#places.remove(owner)
        if (isAdmitted) resolve()
        else reject(refusal('timeout'))
      }
      const timer = setTimeout(() => leave(false), waitSeconds * 1000).unref()
      this.#queue.add([line], leave)
      this.#places.add(owner)
    })
  }
}
