import { Slices } from '../../lib/pacing/slices.ts'

/**
 * Like `Slices`, but for many tasks that run at the same time. With a slice for each task, thousands of tasks would
 * still block one turn of the event loop. Use it as `while (slices.isOver) await slices.next()`.
 */
export class JointSlices extends Slices {
  #next: Promise<void> | null = null

  override next (): Promise<void> {
    return (this.#next ??= super.next().then(() => { this.#next = null }))
  }
}
