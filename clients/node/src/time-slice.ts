import { setImmediate } from 'node:timers/promises'

const sliceMs = 1

/** Divides long work, so that it does not block the event loop of the application. */
export class TimeSlice {
  #endsAt = performance.now() + sliceMs

  get isOver (): boolean {
    return performance.now() > this.#endsAt
  }

  /** Lets the event loop run, and starts the next slice. */
  async next (): Promise<void> {
    await setImmediate()
    this.#endsAt = performance.now() + sliceMs
  }
}
