import { promiseHooks } from 'node:v8'

interface Meter {
  now: () => number
  totalMs: number
  startedAt: number
}

/** A promise keeps the meter of its task. A WeakMap would make each `await` four times slower. */
const meterKey = Symbol('meter')

type MeteredPromise = Promise<unknown> & { [meterKey]?: Meter }

let current: Meter | undefined
let runningTasks = 0
let stopHooks: Function

/**
 * Runs a task, and returns the time for which its own code has held the main thread, in milliseconds. This includes the
 * code after each `await`, but neither callbacks nor other work that runs during a wait.
 *
 * @param now a monotonic clock, in milliseconds
 */
export async function ownTimeOf (task: () => Promise<unknown>, now: () => number): Promise<number> {
  const meter: Meter = { now, totalMs: 0, startedAt: 0 }
  // The hooks make all promises slower, so they exist only while a task runs.
  if (runningTasks++ === 0) stopHooks = startHooks()
  try {
    await runWith(meter, task)
    return meter.totalMs
  } finally {
    if (--runningTasks === 0) {
      stopHooks()
      switchTo(undefined)
    }
  }
}

/** Calls a function whose time does not count for the current task, because it can start work for others. */
export function asSharedWork<Result> (work: () => Result): Result {
  return runWith(undefined, work)
}

function startHooks (): Function {
  return promiseHooks.createHook({
    init (promise: MeteredPromise) { if (current !== undefined) promise[meterKey] = current },
    before (promise: MeteredPromise) { switchTo(promise[meterKey]) },
    after () { switchTo(undefined) },
  })
}

function runWith<Result> (meter: Meter | undefined, work: () => Result): Result {
  const outer = current
  switchTo(meter)
  try {
    return work()
  } finally {
    switchTo(outer)
  }
}

function switchTo (next: Meter | undefined): void {
  if (current !== undefined) current.totalMs += current.now() - current.startedAt
  if (next !== undefined) next.startedAt = next.now()
  current = next
}
