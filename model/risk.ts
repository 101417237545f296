/** A condition that does no harm yet, but stops a node or its users at the next restart, or on a known date. */
export interface Risk {
  problem: string
  solution: string
  /** When the harm starts, in ISO 8601. Absent if it starts with a restart. */
  date?: string
}

/** A date is reported at most this many days in advance. */
export const riskDays = 30
