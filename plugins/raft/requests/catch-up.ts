/** A new leader must apply all earlier entries before a gate reads the database. Use one instance per leadership. */
export class CatchUp {
  isDone = false
  #running: Promise<void> | null = null

  /** All waiting writes use one call of `readBarrier`. */
  run (readBarrier: () => Promise<void>): Promise<void> {
    return (this.#running ??= readBarrier().then(() => { this.isDone = true }).finally(() => { this.#running = null }))
  }
}
