import type { Attribution, Review } from '../model/access.ts'

/** The people behind an identity, as changes and leases name them. */
export type Responsible = Pick<Attribution, 'root' | 'actor'>

/** Returns an identity with the people behind it, such as `token:deploy (for corp:ann)`. */
export function authorText (identity: string | undefined, { root, actor }: Responsible): string | undefined {
  if (root !== undefined) return `${identity} (for ${root})`
  return actor === undefined ? identity : `${identity} (started by ${actor})`
}

/** Says how a change has bypassed stages or a freeze. Returns undefined for other changes. */
export function bypassText ({ emergency, skippedBy, skippedStages }: Review): string | undefined {
  if (emergency !== undefined) return `EMERGENCY: ${emergency}`
  if (skippedBy !== undefined) return `STAGES SKIPPED by ${skippedBy}`
  return skippedStages === undefined ? undefined : 'STAGES SKIPPED for lack of instances'
}
