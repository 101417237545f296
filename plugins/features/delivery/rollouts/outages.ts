import type { Rollout } from '../../../../model/rollout-record.ts'
import type { TrialView } from '../trials/trial-view.ts'

/** A longer time between two looks shows that the leader has stood still. */
const stallMs = 15_000

/** The time for a canary to leave its trial, to recover, and to reconnect. */
const aftermathMs = 300_000

/** Remembers whether canaries can have lost the cluster for another cause than their values. */
export class Outages {
  /** The last look at the trial. -Infinity if it was that of an earlier leader. */
  #lookedAt: number
  #lastAt = -Infinity

  constructor ({ trial }: Rollout) {
    this.#lookedAt = trial === undefined ? Infinity : -Infinity
  }

  /** Call this in each look. Returns true during an outage, and for some minutes after it. */
  note ({ now, isIncomplete, judged }: TrialView): boolean {
    const wasBlind = now > this.#lookedAt + stallMs
    const haveOthersFailed = judged.some(({ isDisturbed }) => isDisturbed)
    if (wasBlind || isIncomplete || haveOthersFailed) this.#lastAt = now
    this.#lookedAt = now
    return now < this.#lastAt + aftermathMs
  }
}
