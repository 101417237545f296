import type { ProposalSummary } from '../../../presentation/responses.ts'
import { ApiError } from '../../api/call.ts'
import { readBothKinds, readProposals } from '../../api/proposals.ts'
import { readReachedRollouts, type ReachedRollout } from '../../api/reached.ts'

export interface Activity {
  /** The proposals and rollouts that have not ended. */
  active: ProposalSummary[]
  /** The rollouts with an event in the last day. */
  recent: ProposalSummary[]
  /** The lists omit a rollout unless the caller can read all its tenants. */
  partial: ReachedRollout[]
}

export const noActivity: Activity = { active: [], recent: [], partial: [] }

const dayMs = 86_400_000

/** @param tenants those for which to find the partial rollouts; each needs a request */
export async function readActivity (tenants: string[], signal: AbortSignal): Promise<Activity> {
  const since = new Date(Date.now() - dayMs).toISOString()
  try {
    const [active, { items }, reached] = await Promise.all([
      readActive(signal),
      readProposals('rollouts', { all: 'true' }, signal),
      readReachedRollouts(tenants, { since }, signal),
    ])
    const listed = new Set([...active, ...items].map(({ id }) => id))
    return {
      active,
      recent: items.filter(({ updatedAt }) => updatedAt > since),
      partial: reached.filter(({ id }) => !listed.has(id)),
    }
  } catch (error) {
    if (error instanceof ApiError && error.code === 'CLUSTER_VERSION_TOO_LOW') return noActivity
    throw error
  }
}

/** The cluster limits the number of active proposals. */
async function readActive (signal: AbortSignal): Promise<ProposalSummary[]> {
  const active: ProposalSummary[] = []
  for (let before: number | null = Number.MAX_SAFE_INTEGER; before !== null;) {
    const page = await readBothKinds({ before: String(before) }, signal)
    active.push(...page.items)
    before = page.next
  }
  return active
}
