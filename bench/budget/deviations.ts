import { counters, type Counts } from './counted-node.ts'

const tolerancePercent = 5

/** Returns a line for each counter that differs too much from its recorded figure. */
export function deviationsOf (operation: string, counts: Counts, recorded: Counts | undefined): string[] {
  if (recorded === undefined) return [`${operation}: no recorded figures`]
  return counters.flatMap((counter) => {
    const [before, now] = [recorded[counter], counts[counter]]
    if (Math.abs(now - before) <= before * tolerancePercent / 100) return []
    return `${operation}: ${counter} ${now > before ? 'rose' : 'fell'} from ${before} to ${now}`
  })
}
