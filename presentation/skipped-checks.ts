/** Explains the field `skippedChecks` of a dry run. */
export function describeSkippedChecks (checks: readonly string[]): string {
  return `Without the write role, these checks were left out: ${checks.join(', ')}.`
}
