/** Limits the total weight of the tasks that run at the same time. A light task can pass a heavy one that waits. */
export class Quota {
  readonly #limit: number
  readonly #waiting = new Set<{ weight: number, begin: () => void }>()
  #used = 0

  constructor (limit: number) {
    this.#limit = limit
  }

  async run<Result> (weight: number, task: () => Promise<Result>): Promise<Result> {
    await new Promise<void>((resolve) => {
      this.#waiting.add({ weight, begin: resolve })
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
    for (const each of this.#waiting) {
      if (this.#used > 0 && this.#used + each.weight > this.#limit) continue
      this.#waiting.delete(each)
      this.#used += each.weight
      each.begin()
    }
  }
}
