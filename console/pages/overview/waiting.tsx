import { numberText } from '../../../lib/amounts.ts'
import type { ProposalSummary } from '../../../presentation/responses.ts'
import { ApiError } from '../../api/call.ts'
import { useCaller } from '../../api/caller.ts'
import { useLoaded } from '../../api/load.ts'
import { isRolling, readBothKinds, readProposals } from '../../api/proposals.ts'
import { readReachedRollouts, readRoots } from '../../api/reached.ts'
import { Failure } from '../../parts/notice.tsx'
import { FoldedList } from '../../parts/proposal-list.tsx'
import { ReachedRolloutCard } from '../../parts/reached-rollout.tsx'
import { link } from '../../parts/route.ts'

const updateSeconds = 10
const dayMs = 86_400_000

/** The proposals and rollouts that need the caller, and those that the caller waits for. */
export function Waiting () {
  const { value: active, error } = useLoaded(readActive, [], updateSeconds)
  if (error instanceof ApiError && error.code === 'CLUSTER_VERSION_TOO_LOW') return null
  const waiting = active?.filter(needsCaller) ?? []
  const others = active?.filter((each) => !needsCaller(each) && (isRolling(each) || isOwn(each))) ?? []
  return (
    <>
      <section>
        <div class='heading'>
          <h2>Waiting for you {waiting.length > 0 && <span class='count'>{numberText(waiting.length)}</span>}</h2>
          <a href={link(['proposals'], { all: 'true' })}>All proposals and rollouts</a>
        </div>
        <Failure error={error} />
        {waiting.length > 0 && <FoldedList label='Waiting for you' proposals={waiting} />}
        {waiting.length === 0 && active !== undefined && error === undefined && <p class='panel empty'>Nothing waits for your decision.</p>}
      </section>
      <Failed />
      {others.length > 0 && (
        <section>
          <div class='heading'><h2>In progress <span class='count'>{numberText(others.length)}</span></h2></div>
          <FoldedList label='In progress' proposals={others} />
        </section>
      )}
    </>
  )
}

/** A rollout can fail while no person looks, and an abort leaves no change in its tenant. */
function Failed () {
  const { value } = useLoaded((signal) => readProposals('rollouts', { all: 'true' }, signal), [], updateSeconds)
  const recent = value?.items.filter(({ updatedAt }) => Date.now() - Date.parse(updatedAt) < dayMs) ?? []
  const groups = [
    { title: 'Aborted', label: 'Aborted rollouts', proposals: recent.filter(({ state }) => state === 'aborted') },
    { title: 'Harmful last writes', label: 'Harmful last writes', proposals: recent.filter(({ verdict }) => verdict?.result === 'bad') },
  ]
  return (
    <>
      {groups.filter(({ proposals }) => proposals.length > 0).map(({ title, label, proposals }) => (
        <section key={label}>
          <div class='heading'><h2>{title} in the last 24 hours</h2></div>
          <FoldedList label={label} proposals={proposals} />
        </section>
      ))}
      {value !== undefined && <Reaching listed={value.items} />}
    </>
  )
}

/** The lists omit a rollout unless the caller can read all its tenants, but its trial can still reach the caller. */
function Reaching ({ listed }: { listed: readonly ProposalSummary[] }) {
  const caller = useCaller()
  const { value = [], error } = useLoaded(async (signal) => (
    readReachedRollouts(await readRoots(caller, signal), { since: new Date(Date.now() - dayMs).toISOString() }, signal)
  ), [], updateSeconds)
  const rollouts = value.filter(({ id }) => !listed.some((each) => each.id === id))
  if (rollouts.length === 0) return <Failure error={error} />
  return (
    <section aria-label='Rollouts that reach your tenants'>
      <div class='heading'><h2>Rollouts that reach your tenants</h2></div>
      <Failure error={error} />
      {rollouts.map((rollout) => <ReachedRolloutCard key={rollout.id} rollout={rollout} />)}
    </section>
  )
}

function isOwn ({ actions }: ProposalSummary): boolean {
  return actions.includes('withdraw')
}

function needsCaller (proposal: ProposalSummary): boolean {
  if (proposal.state === 'outdated') return isOwn(proposal)
  return proposal.actions.includes(proposal.state === 'paused' ? 'abort' : 'approve')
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
