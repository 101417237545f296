import { countText } from '../../lib/amounts.ts'
import type { ProposalSummary } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { isRolling } from '../api/proposals.ts'
import { approverText } from './approval.tsx'
import { Moment } from './moment.tsx'
import { link } from './route.ts'
import { durationText } from './text/format.ts'

/** The class that sets the colors of each state */
export const tones: Record<ProposalSummary['state'], string> = {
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

export function ProposalList ({ label, proposals }: { label: string, proposals: ProposalSummary[] }) {
  return (
    <ul class='panel items' aria-label={label}>
      {proposals.map((proposal) => <li key={proposal.id}><Row proposal={proposal} /></li>)}
    </ul>
  )
}

function Row ({ proposal }: { proposal: ProposalSummary }) {
  const { id, state, needsApproval, author, approver, reason, updatedAt } = proposal
  const note = state === 'running' ? progressText(proposal) : reason
  return (
    <a class='proposal-row' href={link([needsApproval && !isRolling(proposal) ? 'proposals' : 'rollouts', String(id)])}>
      <span class={`pill ${tones[state]}`}>{state}</span>
      <span class='proposal-text'>
        <span><b>{titleOf(proposal)}</b> <span class='muted'>#{id}</span></span>
        <span class='muted'>
          {extentText(proposal)} · {authorText(author, proposal) ?? 'anonymous'}
          {approver !== undefined && ` · approved by ${approverText(proposal)}`}
        </span>
        {note !== undefined && <span class={`proposal-note ${tones[state]}`}>{note}</span>}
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
  if (at === -1) return 'The stages are over. The last write is next.'
  const seconds = stages.reduce((sum, { secondsLeft }) => sum + secondsLeft, 0)
  return `Stage ${at + 1} of ${stages.length}: ${stages[at]!.ring}.${seconds > 0 ? ` At least ${durationText(seconds)} until the end.` : ''}`
}
