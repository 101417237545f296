import { performance } from 'node:perf_hooks'
import { setImmediate } from 'node:timers/promises'

/** Several tasks can run in one turn of the event loop, so a slice is much shorter than a heartbeat interval. */
const sliceMs = 5

/** Resolves after the event loop has run its timers and read its sockets. */
export async function nextTurn (): Promise<void> {
  // After a socket callback, the first call resolves in the same turn.
  await setImmediate()
  await setImmediate()
}

/**
 * Divides a long task into slices, so that heartbeats and other requests run in between (docs/decisions/0079). Call
 * `next` whenever `isOver` is true.
 */
export class Slices {
  #end = performance.now() + sliceMs

  get isOver (): boolean {
    return performance.now() >= this.#end
  }

  /** Resolves in a later turn of the event loop, and starts the next slice. */
  async next (): Promise<void> {
    await nextTurn()
    this.#end = performance.now() + sliceMs
  }
}
