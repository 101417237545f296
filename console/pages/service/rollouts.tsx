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

/** The proposals and rollouts of a service that are active or have failed in the last day, and a later success. */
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
    const whole = [...byId.values()].filter(concerns).sort((a, b) => b.id - a.id)
    // The lists omit a rollout unless the caller can read all its tenants.
    const parts = reached.filter(({ id }) => !byId.has(id))
    const failed = [...whole.filter(hasFailed), ...parts.filter(({ state }) => state === 'aborted')]
    const lastApplied = Math.max(...[...whole, ...parts].filter(({ state }) => state === 'applied').map(({ id }) => id))
    // Without it, the service would look broken.
    const isRecovery = (id: number): boolean => id === lastApplied && failed.some((each) => each.id < id)
    return {
      listed: whole.filter((each) => isActive(each) || hasFailed(each) || isRecovery(each.id)),
      partial: parts.filter(({ id, state }) => state !== 'applied' || isRecovery(id)).slice(0, shownMax),
    }
  }, [], updateSeconds)
  if (error instanceof ApiError && error.code === 'CLUSTER_VERSION_TOO_LOW') return null
  if (value === undefined || value.listed.length + value.partial.length === 0) return <Failure error={error} />
  return (
    <section class='service-rollouts' aria-label='Proposals and rollouts'>
      <h2>Proposals and rollouts</h2>
      <Failure error={error} />
      {value.listed.length > 0 && <FoldedList label='Active or recent' proposals={value.listed} shownMax={shownMax} />}
      {value.partial.map((rollout) => <ReachedRolloutCard key={rollout.id} rollout={rollout} />)}
    </section>
  )
}
