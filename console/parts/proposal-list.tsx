import { countText } from '../../lib/amounts.ts'
import type { ProposalSummary } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { isRolling } from '../api/proposals.ts'
import { approverText } from './approval.tsx'
import { Commit } from './commit.tsx'
import { Moment } from './moment.tsx'
import { link } from './route.ts'
import { durationText } from './text/format.ts'

interface Badge {
  label: string
  tone: string
}

/** The class that sets the colors of each state */
const tones: Record<ProposalSummary['state'], string> = {
  open: 'tone-active',
  running: 'tone-active',
  outdated: 'tone-warning',
  paused: 'tone-warning',
  applied: 'tone-good',
  rejected: 'tone-bad',
  aborted: 'tone-bad',
  undone: 'tone-neutral',
  withdrawn: 'tone-neutral',
  expired: 'tone-neutral',
}

const watchBadges: Record<NonNullable<ProposalSummary['verdict']>['result'], Badge> = {
  good: { label: 'applied', tone: 'tone-good' },
  bad: { label: 'harmful', tone: 'tone-bad' },
  unknown: { label: 'unconfirmed', tone: 'tone-warning' },
}

/** An applied rollout is a success only if the watch of its last write says so. */
export function badgeOf ({ state, isWatched, verdict }: ProposalSummary): Badge {
  if (isWatched === true) return { label: 'watching', tone: 'tone-active' }
  if (state === 'applied' && verdict !== undefined) return watchBadges[verdict.result]
  return { label: state, tone: verdict?.result === 'bad' ? 'tone-bad' : tones[state] }
}

export function ProposalList ({ label, proposals }: { label: string, proposals: ProposalSummary[] }) {
  return (
    <ul class='panel items' aria-label={label}>
      {proposals.map((proposal) => <li key={proposal.id}><Row proposal={proposal} /></li>)}
    </ul>
  )
}

function Row ({ proposal }: { proposal: ProposalSummary }) {
  const { id, state, needsApproval, author, approver, reason, updatedAt } = proposal
  const { label, tone } = badgeOf(proposal)
  const note = state === 'running' ? progressText(proposal) : reason
  return (
    <a class='proposal-row' href={link([needsApproval && !isRolling(proposal) ? 'proposals' : 'rollouts', String(id)])}>
      <span class={`pill ${tone}`}>{label}</span>
      <span class='proposal-text'>
        <span><b>{titleOf(proposal)}</b> <span class='muted'>#{id}</span></span>
        <span class='muted'>
          {extentText(proposal)} · {authorText(author, proposal) ?? 'anonymous'}
          {approver !== undefined && ` · approved by ${approverText(proposal)}`}
          <Commit of={proposal} />
        </span>
        {note !== undefined && <span class={`proposal-note ${tone}`}>{note}</span>}
      </span>
      <Moment time={updatedAt} />
    </a>
  )
}

export function titleOf ({ message, needsApproval }: ProposalSummary): string {
  return message || (needsApproval ? 'Proposal' : 'Rollout')
}

/** Returns a text such as `3 changes to acme/production`. */
export function extentText ({ changeCount, tenants }: ProposalSummary): string {
  const others = tenants.length > 1 ? ` and ${countText(tenants.length - 1, 'other tenant')}` : ''
  return `${countText(changeCount, 'change')} to ${tenants[0]}${others}`
}

/** Says how far a running rollout is. */
export function progressText ({ stages = [] }: ProposalSummary): string {
  const at = stages.findIndex(({ state }) => state !== 'passed' && state !== 'skipped')
  if (at === -1) return 'The stages are over. The other instances follow in waves.'
  const seconds = stages.reduce((sum, { secondsLeft }) => sum + secondsLeft, 0)
  return `Stage ${at + 1} of ${stages.length}: ${stages[at]!.ring}.${seconds > 0 ? ` At least ${durationText(seconds)} until the end.` : ''}`
}
