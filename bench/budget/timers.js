/* Replaces the timers of the process with timers that can pause, so that periodic work stays out of a count. */
import { syncBuiltinESMExports } from 'node:module'
import promiseTimers from 'node:timers/promises'

/** A node uses timeouts up to this length to gather work, such as writes to RocksDB. This work must count. */
const gatherMsMax = 100
const neverMs = 2 ** 30

const real = { setInterval, setTimeout, clearTimeout, sleep: promiseTimers.setTimeout }

let isPaused = false
/** Callbacks by timer. The first ones wait for `flush`, the others for `resume`. */
const gathering = new Map()
const overdue = new Map()

export function pause () {
  isPaused = true
}

/** Ends the short timeouts that were set during the pause. */
export function flush () {
  runAll(gathering)
}

export function resume () {
  isPaused = false
  runAll(gathering)
  runAll(overdue)
}

function runAll (callbacks) {
  for (const [timer, callback] of [...callbacks]) {
    // An earlier callback can have cleared this timer.
    if (callbacks.delete(timer)) callback()
  }
}

globalThis.setInterval = (callback, ms, ...args) => real.setInterval(() => {
  if (!isPaused) callback(...args)
}, ms)

globalThis.setTimeout = (callback, ms, ...args) => {
  const run = () => callback(...args)
  const gathers = isPaused && ms <= gatherMsMax
  const timer = real.setTimeout(() => isPaused ? overdue.set(timer, run) : run(), gathers ? neverMs : ms)
  if (gathers) gathering.set(timer, run)
  return timer
}

globalThis.clearTimeout = (timer) => {
  gathering.delete(timer)
  overdue.delete(timer)
  real.clearTimeout(timer)
}

promiseTimers.setTimeout = async (...args) => {
  const value = await real.sleep(...args)
  if (isPaused) await new Promise((resolve) => { overdue.set(resolve, resolve) })
  return value
}
syncBuiltinESMExports()
