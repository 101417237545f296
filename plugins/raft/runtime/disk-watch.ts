/** The ends of the leader's log. */
export interface LogEnds {
  lastIndex: number
  /** The end of the log on the disk of the leader. */
  durableIndex: number
  commit: number
}

/**
 * Tells a leader whose own disk hangs from one whose disk is slow, or whose followers are no faster. Follows one new
 * entry at a time. The disk hangs if the followers commit this entry quickly, while the leader completes no write.
 */
export class DiskWatch {
  #previous: LogEnds | null = null
  #entry: { index: number, ticks: number } | null = null

  /**
   * Call this on each tick of a leader.
   *
   * @returns true if the disk has completed no write for `ticksMax`, and the followers needed less than half as long
   */
  tick (ends: LogEnds, ticksMax: number): boolean {
    const { lastIndex, durableIndex, commit } = ends
    const previous = this.#previous
    this.#previous = ends
    if (durableIndex !== previous?.durableIndex) this.#entry = null
    const entry = this.#entry
    if (entry === null) {
      // The followers have had a head start with an older entry.
      const isNew = lastIndex !== previous?.lastIndex
      if (isNew && lastIndex > durableIndex) this.#entry = { index: lastIndex, ticks: 0 }
      return false
    }
    entry.ticks++
    if (commit >= entry.index) return entry.ticks >= ticksMax
    if (entry.ticks >= ticksMax / 2) this.#entry = null
    return false
  }
}
