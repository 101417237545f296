export interface Condition {
  notReadyReason: string | null
  /** No other node can have newer data. */
  isOnlyVoter: boolean
  electionMs: number
}

const graceMsMin = 5000

/** Enough for two split votes in a row. */
const graceElections = 5

/** Decides whether a node has been unable to follow its cluster for longer than an election. */
export class Staleness {
  #unreadySince: number | null = null

  /** Returns why the data of the node may be out of date, or null. `now` is in milliseconds. */
  check ({ notReadyReason, isOnlyVoter, electionMs }: Condition, now: number): string | null {
    if (notReadyReason === null || isOnlyVoter) {
      this.#unreadySince = null
      return null
    }
    this.#unreadySince ??= now
    const graceMs = Math.max(graceMsMin, graceElections * electionMs)
    return this.unreadyMs(now) >= graceMs ? notReadyReason : null
  }

  unreadyMs (now: number): number {
    return now - (this.#unreadySince ?? now)
  }
}
