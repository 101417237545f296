import { setFlagsFromString } from 'node:v8'

/** Number of applied entries before the thresholds are lowered. Lowering them earlier slows the first writes. */
const entriesMin = 1000

const checkMs = 500

/**
 * Lowers the thresholds of V8's optimizing compiler when the node has applied many log entries. By default, code that
 * runs once per entry stays slow for thousands of entries (docs/decisions/0072).
 *
 * @param appliedIndex returns the index of the last applied entry
 */
export function optimizeWhenBusy (appliedIndex: () => number): void {
  const start = appliedIndex()
  const timer = setInterval(() => {
    if (appliedIndex() - start < entriesMin) return
    clearInterval(timer)
    for (const flag of flagsOf(parseInt(process.versions.node))) setFlagsFromString(flag)
  }, checkMs).unref()
}

/** Returns no flags for other versions of Node.js, because V8 prints an error for an unknown flag. */
function flagsOf (nodeVersion: number): string[] {
  if (nodeVersion === 20) {
    return ['--interrupt-budget=8000', '--ticks-before-optimization=1', '--bytecode-size-allowance-per-tick=1000']
  }
  return nodeVersion >= 22 && nodeVersion <= 26 ? ['--invocation-count-for-turbofan=300'] : []
}
