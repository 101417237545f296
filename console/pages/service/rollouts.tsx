import type { ProposalSummary } from '../../../presentation/responses.ts'
import { ApiError } from '../../api/call.ts'
import { useLoaded } from '../../api/load.ts'
import { isActive, readBothKinds } from '../../api/proposals.ts'
import { readReachedRollouts } from '../../api/reached.ts'
import { Failure } from '../../parts/notice.tsx'
import { FoldedList } from '../../parts/proposal-list.tsx'
import { ReachedRolloutCard } from '../../parts/reached-rollout.tsx'

const updateSeconds = 5
const dayMs = 86_400_000
const shownMax = 3

/** The proposals and rollouts of a service that are active, or that have failed in the last day. */
export function Rollouts ({ roots }: { roots: string[] }) {
  const { value, error } = useLoaded(async (signal) => {
    const since = new Date(Date.now() - dayMs).toISOString()
    const [active, newest, reached] = await Promise.all([
      readBothKinds({}, signal), readBothKinds({ all: 'true' }, signal), readReachedRollouts(roots, { since }, signal),
    ])
    const hasFailed = ({ state, verdict, updatedAt }: ProposalSummary): boolean => (
      (state === 'aborted' || verdict?.result === 'bad') && updatedAt > since)
    const concerns = ({ id, tenants }: ProposalSummary): boolean => reached.some((rollout) => rollout.id === id) ||
      tenants.some((tenant) => roots.some((root) => `${tenant}/`.startsWith(`${root}/`)))
    const byId = new Map([...active.items, ...newest.items].map((proposal) => [proposal.id, proposal]))
    return {
      listed: [...byId.values()].filter((each) => (isActive(each) || hasFailed(each)) && concerns(each))
        .sort((a, b) => b.id - a.id),
      // The lists omit a rollout unless the caller can read all its tenants.
      partial: reached.filter(({ id, state }) => !byId.has(id) && state !== 'applied').slice(0, shownMax),
    }
  }, [], updateSeconds)
  if (error instanceof ApiError && error.code === 'CLUSTER_VERSION_TOO_LOW') return null
  if (value === undefined || value.listed.length + value.partial.length === 0) return <Failure error={error} />
  return (
    <section class='service-rollouts' aria-label='Proposals and rollouts'>
      <h2>Proposals and rollouts</h2>
      <Failure error={error} />
      {value.listed.length > 0 && <FoldedList label='Active or failed' proposals={value.listed} shownMax={shownMax} />}
      {value.partial.map((rollout) => <ReachedRolloutCard key={rollout.id} rollout={rollout} />)}
    </section>
  )
}
