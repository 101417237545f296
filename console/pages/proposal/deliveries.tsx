import { countText } from '../../../lib/amounts.ts'
import type { Caller } from '../../../presentation/responses.ts'
import { canRead, useCaller } from '../../api/caller.ts'
import type { Proposal } from '../../api/proposals.ts'
import { Delivery } from '../../parts/spread.tsx'

/** Each tenant needs its own requests to all nodes. */
const tenantsMax = 5

/** After this time, the state of the consumers says little about the proposal. */
const followedMs = 86_400_000

/** Shows how the write of an applied proposal reaches its consumers. */
export function Deliveries ({ proposal: { tenants, changes, previous, revision, updatedAt } }: { proposal: Proposal }) {
  const caller = useCaller()
  if (previous === undefined || revision === undefined || Date.now() - Date.parse(updatedAt) > followedMs) return null
  const tops = new Set(tenants.map((tenant) => highestReadable(tenant, caller)))
  for (const { type, tenant } of changes) if (type === 'tenant-delete') tops.delete(tenant)
  return (
    <section aria-label='Delivery'>
      {[...tops].slice(0, tenantsMax).map((tenant) => (
        <Delivery
          key={tenant} tenant={tenant} previous={previous} revision={revision}
          text={`Written as revision ${revision}${tops.size > 1 ? ` in ${tenant}` : ''}`} emptyText='No consumer reports that it reads these values.'
        />
      ))}
      {tops.size > tenantsMax && <p class='muted'>The consumers of {countText(tops.size - tenantsMax, 'more tenant')} are not shown.</p>}
    </section>
  )
}

function highestReadable (tenant: string, caller: Caller): string {
  const parent = tenant.split('/').slice(0, -1).join('/')
  return parent !== '' && canRead(caller, parent) ? highestReadable(parent, caller) : tenant
}
