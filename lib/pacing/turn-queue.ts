/** Tasks are counted across turns up to this number, so that a single one needs no additional turn. */
const countBeforeReset = 16

/**
 * Limits the small tasks of one kind in each turn of the event loop, because thousands of connections can become active
 * at the same moment (docs/decisions/0176). Further tasks run in later turns, in their order.
 */
export class TurnQueue {
  readonly #waiting: Array<() => void> = []
  #tasksPerTurn: number
  #count = 0

  /** @param tasksPerTurn at least 16 */
  constructor (tasksPerTurn: number) {
    this.#tasksPerTurn = tasksPerTurn
  }

  /** Counts a task that the caller runs itself. Returns false if this turn is full. */
  tryEnter (): boolean {
    if (this.#count >= this.#tasksPerTurn) return false
    if (++this.#count === countBeforeReset) setImmediate(() => this.#startTurn())
    return true
  }

  /** Runs the task at once if this turn has room. The task must not throw. */
  run (task: () => void): void {
    if (this.tryEnter()) task()
    else this.#waiting.push(task)
  }

  /** Runs all waiting tasks now, and all later ones at once. */
  removeLimit (): void {
    this.#tasksPerTurn = Infinity
    this.#startTurn()
  }

  #startTurn (): void {
    const tasks = this.#waiting.splice(0, this.#tasksPerTurn)
    this.#count = tasks.length
    if (this.#count >= countBeforeReset) setImmediate(() => this.#startTurn())
    for (const task of tasks) task()
  }
}
