/** This many falls, each soon after the last, mean that several workers answer. */
const workerFalls = 3
const soonPages = 10

/** After this many pages without a fall, only one process answers. */
const calmPages = 100

/** A smaller jump can be a few real requests. */
const jumpRequestsMin = 20

/**
 * Tells several workers behind one port from restarts, by the falls of counters that nothing else
 * explains. The arguments are the numbers of requests on two pages in a row.
 */
export class Falls {
  /** The number of pages since the last fall. */
  pagesSince = Infinity
  #inARow = 0
  /** The last fall. It is undone if the counters have jumped back. */
  #last: { from: number, to: number, isUndone: boolean } | undefined

  get showSeveralWorkers (): boolean {
    return this.#inARow >= workerFalls
  }

  addFall (from: number, to: number): void {
    const isSameWorker = this.#last?.isUndone === true && to >= this.#last.to
    if (isSameWorker || this.showSeveralWorkers) this.#inARow = workerFalls
    else this.#inARow = this.pagesSince < soonPages ? this.#inARow + 1 : 1
    this.#last = { from, to, isUndone: false }
    this.pagesSince = 0
  }

  addRise (from: number, to: number): void {
    const last = this.#last
    // A restarted program climbs to its earlier number, while a busier worker jumps to it.
    const isJump = to - from >= Math.max(jumpRequestsMin, to / 4)
    if (last !== undefined && isJump && from < last.from && last.from <= to) last.isUndone = true
    if (++this.pagesSince < calmPages) return
    this.#inARow = 0
    this.#last = undefined
  }
}
