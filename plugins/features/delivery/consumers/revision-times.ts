const stepMs = 100
const keepMs = 3_600_000

/**
 * The times at which this node has applied revisions. The timestamp of a change comes from the clock of the leader. If
 * that clock is ahead, a crash just after a write would seem to precede it.
 */
export class RevisionTimes {
  /** The first revision of each step with changes, and its time. */
  #steps: Array<{ revision: number, at: number }> = []

  add (revision: number, at: number): void {
    if (at < (this.#steps.at(-1)?.at ?? 0) + stepMs) return
    this.#steps.push({ revision, at })
    if (this.#steps[0]!.at < at - 2 * keepMs) this.#steps = this.#steps.filter((step) => step.at > at - keepMs)
  }

  /** Returns a time at which the node had the revision, or Infinity. */
  latestTimeOf (revision: number): number {
    return (this.#steps.findLast((step) => step.revision <= revision)?.at ?? Infinity) + stepMs
  }
}
