import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Test } from 'tap'

/** Runs a task, and calls `sample` in each turn of the event loop. Returns the result of the task and all samples. */
export async function sampleTurns<Result> (
  task: () => Promise<Result>, sample: () => number | Promise<number> = () => 0
): Promise<{ result: Result, samples: number[] }> {
  const samples = [await sample()]
  const state = { isRunning: true }
  const running = task().finally(() => { state.isRunning = false })
  while (state.isRunning) {
    await nextTurn()
    samples.push(await sample())
  }
  return { result: await running, samples }
}

export function largestStep (samples: number[]): number {
  return samples.reduce((largest, value, at) => Math.max(largest, value - (samples[at - 1] ?? value)), 0)
}

export function assertAtMost (t: Test, value: number, max: number, what: string): void {
  t.ok(value > 0 && value <= max, `${value} ${what}, at most ${max}`)
}
