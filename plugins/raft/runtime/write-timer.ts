import { performance } from 'node:perf_hooks'
import { writePhases, type WritePhase, type WriteTimes } from '../../../model/write-phases.ts'

const places: Record<WritePhase, number> = { queue: 0, forward: 1, hooks: 2, locks: 3, disk: 4, quorum: 5, apply: 6 }

/**
 * Measures how long a write spends in each phase. This class runs for every write, so it only updates numbers in an
 * array. An object with a property for each phase would be several times slower.
 */
export class WriteTimer {
  phase: WritePhase = 'forward'
  #since = performance.now()
  readonly #milliseconds = [0, 0, 0, 0, 0, 0, 0]

  /** @param queuedAt when the write entered the write queue of this node, as a `performance.now()` time */
  constructor (queuedAt = this.#since) {
    this.#milliseconds[places.queue] = this.#since - queuedAt
  }

  /**
   * Ends the current phase and starts the next one.
   *
   * @param at a `performance.now()` time. If it is before the start of the current phase, that phase took no time.
   */
  enter (phase: WritePhase, at = performance.now()): void {
    if (at > this.#since) {
      this.#milliseconds[places[this.phase]]! += at - this.#since
      this.#since = at
    }
    this.phase = phase
  }

  /** Total duration of all phases that have ended, in milliseconds. */
  get total (): number {
    let sum = 0
    for (const duration of this.#milliseconds) sum += duration
    return sum
  }

  /** Durations of all phases that have ended. */
  get times (): WriteTimes {
    // The clocks of two nodes run at slightly different speeds, so `forward` can be less than 0.
    const durations = this.microseconds.map((duration) => Math.max(0, duration) / 1000)
    return Object.fromEntries(writePhases.map((phase, place) => [phase, durations[place]])) as WriteTimes
  }

  /** The same durations in a short form, which the leader returns to the node that forwarded the write. */
  get microseconds (): number[] {
    return this.#milliseconds.map((duration) => Math.round(duration * 1000))
  }

  /** Adds the durations that the leader measured. This node has counted its wait for the leader as `forward`. */
  addLeaderTimes (microseconds: readonly number[]): void {
    for (let place = places.hooks; place <= places.apply; place++) {
      const duration = microseconds[place]! / 1000
      this.#milliseconds[place]! += duration
      this.#milliseconds[places.forward]! -= duration
    }
  }
}
