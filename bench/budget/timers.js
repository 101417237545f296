/* Replaces the timers of the process with timers that can stop, so that periodic work stays out of a count. */
import { syncBuiltinESMExports } from 'node:module'
import promiseTimers from 'node:timers/promises'

/** A node uses timeouts up to this length to gather work, such as writes to RocksDB. This work must count. */
const gatherMsMax = 100
const neverMs = 2 ** 30

const real = { setInterval, setTimeout, clearTimeout, sleep: promiseTimers.setTimeout }

let isStopped = false
const intervals = []
/** The callback of each timeout that waits for `flush`. */
const gathering = new Map()

export function stopTimers () {
  isStopped = true
  // Even an interval that does nothing allocates memory.
  for (const interval of intervals) clearInterval(interval)
}

/** Ends the short timeouts that were set after the stop. */
export function flush () {
  for (const [timer, callback] of [...gathering]) {
    // An earlier callback can have cleared this timer.
    if (!gathering.has(timer)) continue
    clearTimeout(timer)
    callback()
  }
}

globalThis.setInterval = (callback, ms, ...args) => {
  const interval = real.setInterval(callback, isStopped ? neverMs : ms, ...args)
  intervals.push(interval)
  return interval
}

globalThis.setTimeout = (callback, ms, ...args) => {
  const run = () => callback(...args)
  const gathers = ms <= gatherMsMax
  // A batch that has started before the stop must still end.
  if (!isStopped) return real.setTimeout(() => { if (gathers || !isStopped) run() }, ms)
  const timer = real.setTimeout(run, neverMs)
  if (gathers) gathering.set(timer, run)
  return timer
}

globalThis.clearTimeout = (timer) => {
  gathering.delete(timer)
  real.clearTimeout(timer)
}

promiseTimers.setTimeout = async (...args) => {
  const value = await real.sleep(...args)
  return isStopped ? new Promise(() => {}) : value
}
syncBuiltinESMExports()
