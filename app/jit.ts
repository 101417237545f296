import { setFlagsFromString } from 'node:v8'

/** During the first entries, more compiling would slow the writes down. */
const entriesMin = 1000

const checkMs = 500

/**
 * Lowers the thresholds of V8's optimizing compiler when the node has applied many log entries. By default, code that
 * runs once per entry stays slow for many thousand entries (docs/decisions/0072).
 *
 * @param appliedIndex returns the index of the last applied entry
 */
export function optimizeWhenBusy (appliedIndex: () => number): void {
  const start = appliedIndex()
  const timer = setInterval(() => {
    if (appliedIndex() - start < entriesMin) return
    clearInterval(timer)
    for (const flag of flagsOf(parseInt(process.versions.v8))) setFlagsFromString(flag)
  }, checkMs).unref()
}

/** Returns no flags for later versions, because V8 prints an error for an unknown flag. */
function flagsOf (v8Version: number): string[] {
  // Node.js 20
  if (v8Version === 11) {
    return ['--interrupt-budget=8000', '--ticks-before-optimization=1', '--bytecode-size-allowance-per-tick=1000']
  }
  // Node.js 22 to 26
  return v8Version <= 14 ? ['--invocation-count-for-turbofan=300'] : []
}
