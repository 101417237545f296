/** Calls a function at the earliest of many times. Rounds up to seconds, so it rings at most once a second. */
export class Alarm {
  readonly #now: () => number
  readonly #ring: () => void
  #at = Infinity
  #timer: NodeJS.Timeout | undefined

  /** @param ring must call `set` again for all later times, because the alarm keeps only the earliest one */
  constructor (now: () => number, ring: () => void) {
    this.#now = now
    this.#ring = ring
  }

  /** @param time milliseconds since 1970, less than 24 days from now */
  set (time: number): void {
    const at = Math.ceil(time / 1000) * 1000
    if (at >= this.#at) return
    this.#at = at
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      this.#at = Infinity
      this.#ring()
    }, Math.max(1, at - this.#now())).unref()
  }

  close (): void {
    this.#at = -Infinity
    clearTimeout(this.#timer)
  }
}
