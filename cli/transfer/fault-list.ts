const listedMax = 20

/** Collects faults for one error message. Keeps only the first faults in memory. */
export class FaultList {
  readonly #first: string[] = []
  count = 0

  add (fault: string): void {
    this.count++
    if (this.count <= listedMax) this.#first.push(fault)
  }

  /** One fault on each line. */
  get text (): string {
    const more = this.count - this.#first.length
    return [...this.#first, ...more > 0 ? [`and ${more} more`] : []].join('\n')
  }
}
