/** Limits the total weight of the tasks that run at the same time. A light task can pass a heavy one that waits. */
export class Quota {
  readonly #limit: number
  readonly #waiting = new Set<{ weight: number, rank: number, begin: () => void }>()
  #used = 0

  constructor (limit: number) {
    this.#limit = limit
  }

  /** @param rank tasks with a lower rank begin first */
  async run<Result> (weight: number, task: () => Promise<Result>, rank = 0): Promise<Result> {
    await new Promise<void>((resolve) => {
      this.#waiting.add({ weight, rank, begin: resolve })
      this.#admit()
    })
    try {
      return await task()
    } finally {
      this.#used -= weight
      this.#admit()
    }
  }

  #admit (): void {
    for (const each of [...this.#waiting].sort((a, b) => a.rank - b.rank)) {
      if (this.#used > 0 && this.#used + each.weight > this.#limit) continue
      this.#waiting.delete(each)
      this.#used += each.weight
      each.begin()
    }
  }
}
