import { constants } from 'node:os'
import { stderr } from 'node:process'

const stopSignals = ['SIGTERM', 'SIGINT'] as const

/** Waits for a step. If a signal ends the command meanwhile, prints the consequence first. */
export async function explainingStop<Result> (
  step: Promise<Result>, consequence: string
): Promise<Result> {
  function stop (signal: NodeJS.Signals): void {
    stderr.write(`changewell: stopped by ${signal}, so ${consequence}\n`)
    // Another listener cleans up, and then ends the process itself.
    if (process.listenerCount(signal) > 0) return
    process.kill(process.pid, signal)
    // The first process of a container ignores signals without a handler.
    process.exit(128 + constants.signals[signal])
  }

  for (const signal of stopSignals) process.prependOnceListener(signal, stop)
  try {
    return await step
  } finally {
    for (const signal of stopSignals) process.off(signal, stop)
  }
}
