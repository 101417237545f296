/** Remembers when a log index that only increases, such as the commit index, reached its newest values. */
export class IndexTimes {
  #marks: { index: number, at: number }[] = []
  #last = 0

  /** The highest index so far. */
  get last (): number {
    return this.#last
  }

  reached (index: number): void {
    if (index <= this.#last) return
    this.#last = index
    this.#marks.push({ index, at: performance.now() })
  }

  /** Returns a `performance.now()` time, or undefined if the time is unknown. */
  timeOf (index: number): number | undefined {
    for (const mark of this.#marks) if (mark.index >= index) return mark.at
    return undefined
  }

  /** Removes the times of all values up to `index`. */
  forget (index: number): void {
    while (this.#marks.length > 0 && this.#marks[0]!.index <= index) this.#marks.shift()
  }

  reset (): void {
    this.#marks = []
    this.#last = 0
  }
}
