import type { CommittedLog } from '../../support/consistency/committed-log.ts'
import type { ExpiryHistory, ObservedChange } from '../../support/consistency/expiry-history.ts'
import type { Environment } from '../environment/environment.ts'
import { expiryMillis } from '../nodes/expiry.ts'
import type { Check } from './check.ts'

/** Reports each change, and each end of a lease, to the history when the first node applies it. */
export function timelyExpiry (env: Environment, { feed }: CommittedLog, history: ExpiryHistory): Check {
  let newestIndex = 0
  let leases: string[] = []
  return {
    applied ({ machine: { database } }) {
      if (database.applied.index <= newestIndex) return
      newestIndex = database.applied.index
      const now = expiryMillis(env)
      for (const text of feed.slice(history.revision + 1)) history.observe(JSON.parse(text) as ObservedChange, now)
      for (const id of leases) if (!database.leases.byId.has(id)) history.ended(id, now)
      leases = [...database.leases.byId.keys()]
    },
  }
}
