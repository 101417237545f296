import type { Party } from './proposal-record.ts'
import type { Authored } from './types.ts'

/** Returns the author of a write, as the events of a proposal record it. */
export function partyOf ({ author, attribution }: Authored): Party {
  return {
    ...author !== undefined && { identity: author },
    ...attribution?.root !== undefined && { root: attribution.root },
  }
}
