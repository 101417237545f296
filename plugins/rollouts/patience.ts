import { returnMsMax } from '../../model/verdict/types.ts'

/** A leader that has stalled for longer has seen nothing in the meantime. */
export const seenMsMax = 10_000

/** The time for which a rollout has waited. It stops without a leader, and while consumers reconnect. */
export class Patience {
  #waitedMs: number
  #excusedMs = 0
  #lookedAt: number | null = null

  /** @param waitedMs the time that earlier leaders have stored */
  constructor (waitedMs = 0) {
    this.#waitedMs = waitedMs
  }

  get waitedMs (): number {
    return Math.floor(this.#waitedMs)
  }

  /** Call this for each look after which the rollout still waits. */
  count (now: number, isReturning: boolean): void {
    const seenMs = Math.min(now - (this.#lookedAt ?? now), seenMsMax)
    this.#lookedAt = now
    if (isReturning && this.#excusedMs < returnMsMax) this.#excusedMs += seenMs
    else this.#waitedMs += seenMs
  }

  /** The time since the last look does not count. */
  interrupt (): void {
    this.#lookedAt = null
  }
}
