import type { PatientReader } from '../../../api/patient-reader.ts'
import type { Subtree } from '../../../api/subtree.ts'
import type { Get } from '../../../api/tenant-rollouts.ts'

/** The tenant or collection of `watch --writes`. */
export interface Watched extends Subtree {
  /** True for the values that the tenant inherits, instead of its descendants. */
  inherits: boolean
  read: PatientReader
}

export function getterOf ({ read }: Watched): Get {
  return async (path) => JSON.parse((await read(path)).toString())
}

export function hasDescendants ({ inherits, collection }: Watched): boolean {
  return !inherits && collection === undefined
}
