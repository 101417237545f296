import type { PatientReader } from '../../../api/patient-reader.ts'
import type { Place } from '../../../api/place.ts'

/** The tenant or collection of `watch --writes`. */
export interface Watched extends Place {
  /** True for the values that the tenant inherits, instead of its descendants. */
  inherits: boolean
  read: PatientReader
}

export function hasDescendants ({ inherits, collection }: Watched): boolean {
  return !inherits && collection === undefined
}
