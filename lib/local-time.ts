const minuteMs = 60_000
const dayMs = 86_400_000

/**
 * Returns the instants at which the clocks of this machine show a time, in ascending order. A change of the clocks
 * skips some times, and repeats others.
 *
 * @param clockMs the time on the clock, read as UTC
 */
export function instantsOf (clockMs: number): Date[] {
  const offsetAt = (ms: number): number => new Date(ms).getTimezoneOffset() * minuteMs
  const offsets = new Set([offsetAt(clockMs - dayMs), offsetAt(clockMs + dayMs)])
  return [...offsets]
    .filter((offset) => offsetAt(clockMs + offset) === offset)
    .map((offset) => new Date(clockMs + offset))
}
