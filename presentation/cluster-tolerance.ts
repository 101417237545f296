/** Returns the sentence that describes the field `faultTolerance` of a cluster. */
export function describeTolerance (faultTolerance: number): string {
  if (faultTolerance === 0) return 'The cluster tolerates no further failure: writes stop if a voter fails.'
  return `The cluster tolerates the failure of ${faultTolerance} more ${faultTolerance === 1 ? 'voter' : 'voters'}.`
}
