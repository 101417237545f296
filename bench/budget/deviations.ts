import { counters, type Costs } from './counted-node.ts'

const tolerancePercent = 5

/** The size of the heap varies too much for a percentage. A pool of buffers has at least 8 KiB. */
const retainedToleranceBytes = 1024

/** Returns a line for each counter that differs too much from its recorded figure. */
export function deviationsOf (operation: string, counts: Costs, recorded: Costs | undefined): string[] {
  if (recorded === undefined) return [`${operation}: no recorded figures`]
  return [...counters, 'retained' as const].flatMap((counter) => {
    const [before, now] = [recorded[counter], counts[counter]]
    const tolerance = counter === 'retained' ? retainedToleranceBytes : before * tolerancePercent / 100
    if (Math.abs(now - before) <= tolerance) return []
    return `${operation}: ${counter} ${now > before ? 'rose' : 'fell'} from ${before} to ${now}`
  })
}
