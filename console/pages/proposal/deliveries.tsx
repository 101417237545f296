import { countText } from '../../../lib/amounts.ts'
import type { Caller } from '../../../presentation/responses.ts'
import { canRead, useCaller } from '../../api/caller.ts'
import { useDeliveries, type Delivery, type Followed } from '../../api/deliveries.ts'
import type { Proposal } from '../../api/proposals.ts'
import { DeliveryView, toneOf } from '../../parts/spread.tsx'

/** Each tenant needs its own requests to all nodes. */
const tenantsMax = 5

/** After this time, the state of the consumers says little about the proposal. */
const followedMs = 86_400_000

export interface ProposalDeliveries extends Followed {
  tenants: string[]
}

/** Follows how the write of an applied proposal reaches its consumers. */
export function useProposalDeliveries (proposal: Proposal): ProposalDeliveries {
  const caller = useCaller()
  const { state, changes, previous, revision, updatedAt } = proposal
  const isFollowed = state === 'applied' && revision !== undefined && Date.now() - Date.parse(updatedAt) < followedMs
  const tops = new Set(isFollowed ? proposal.tenants.map((tenant) => highestReadable(tenant, caller)) : [])
  for (const { type, tenant } of changes) if (type === 'tenant-delete') tops.delete(tenant)
  return { tenants: [...tops], ...useDeliveries([...tops].slice(0, tenantsMax), previous!, revision!) }
}

/**
 * Adds the present verdict to a proposal. The cluster does not watch a write without stages, and instances can also
 * fail after a good watch.
 */
export function withVerdict (proposal: Proposal, { tenants, deliveries }: ProposalDeliveries): Proposal {
  const { isWatched, verdict: stored } = proposal
  if (deliveries.length === 0 || isWatched === true || stored?.result === 'bad') return proposal
  if (deliveries.some(({ verdict }) => verdict.result === 'bad')) return { ...proposal, verdict: { result: 'bad', summary: '' } }
  if (stored?.result === 'unknown') return proposal
  const isInDoubt = ({ verdict }: Delivery): boolean => verdict.result === 'unknown' && verdict.cause !== 'replaced'
  if (deliveries.some(isInDoubt)) return { ...proposal, verdict: { result: 'unknown', summary: '' } }
  const tones = deliveries.filter(({ list }) => list.consumers.length > 0).map(toneOf)
  const isRunning = tenants.length <= tenantsMax && tones.length > 0 && tones.every((tone) => tone === 'current')
  return { ...proposal, isRunning }
}

export function Deliveries ({ revision, tenants, deliveries, error }: ProposalDeliveries & { revision: number }) {
  return (
    <section aria-label='Delivery'>
      {tenants.slice(0, tenantsMax).map((tenant, at) => (
        <DeliveryView
          key={tenant} delivery={deliveries[at]} error={at === 0 ? error : undefined}
          text={`Written as revision ${revision}${tenants.length > 1 ? ` in ${tenant}` : ''}`} emptyText='No instance reports that it reads these values.'
        />
      ))}
      {tenants.length > tenantsMax && <p class='muted'>The instances of {countText(tenants.length - tenantsMax, 'more tenant')} are not shown.</p>}
    </section>
  )
}

function highestReadable (tenant: string, caller: Caller): string {
  const parent = tenant.split('/').slice(0, -1).join('/')
  return parent !== '' && canRead(caller, parent) ? highestReadable(parent, caller) : tenant
}
