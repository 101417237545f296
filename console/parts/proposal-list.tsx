import { countText, numberText } from '../../lib/amounts.ts'
import type { ProposalSummary } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { causeText, culpritOf, exposureText, isCaught } from '../../presentation/caught.ts'
import { isRolling, type Proposal } from '../api/proposals.ts'
import { approverText } from './approval.tsx'
import { Commit } from './commit.tsx'
import { Details } from './details.tsx'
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
  applied: 'tone-neutral',
  rejected: 'tone-bad',
  aborted: 'tone-warning',
  undone: 'tone-neutral',
  withdrawn: 'tone-neutral',
  expired: 'tone-neutral',
}

/** Only the present verdict makes an applied proposal green: its instances can fail at any time after the write. */
export function badgeOf (proposal: ProposalSummary & Pick<Proposal, 'isRunning'>): Badge {
  const { state, isWatched, verdict, isRunning } = proposal
  if (isCaught(proposal)) return { label: 'caught', tone: 'tone-good' }
  if (isWatched === true) return { label: 'watching', tone: 'tone-active' }
  if (verdict?.result === 'bad') return { label: state === 'applied' ? 'harmful' : state, tone: 'tone-bad' }
  if (state === 'applied' && verdict?.result === 'unknown') return { label: 'unconfirmed', tone: 'tone-warning' }
  return { label: state, tone: isRunning === true ? 'tone-good' : tones[state] }
}

interface ListProps {
  label: string
  proposals: ProposalSummary[]
}

/** Shows the first proposals, and the others on demand. */
export function FoldedList ({ label, proposals, shownMax = 5 }: ListProps & { shownMax?: number }) {
  const rest = proposals.slice(shownMax)
  return (
    <>
      <ProposalList label={label} proposals={proposals.slice(0, shownMax)} />
      {rest.length > 0 && <Details summary={`${numberText(rest.length)} more`}><ProposalList label='More' proposals={rest} /></Details>}
    </>
  )
}

export function ProposalList ({ label, proposals }: ListProps) {
  return (
    <ul class='panel items' aria-label={label}>
      {proposals.map((proposal) => <li key={proposal.id}><Row proposal={proposal} /></li>)}
    </ul>
  )
}

function Row ({ proposal }: { proposal: ProposalSummary }) {
  const { id, needsApproval, author, approver, updatedAt } = proposal
  const { label, tone } = badgeOf(proposal)
  const note = noteOf(proposal)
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

function noteOf (proposal: ProposalSummary): string | undefined {
  const { state, reason, exposure } = proposal
  if (state === 'running') return progressText(proposal)
  const culprit = culpritOf(proposal, exposure?.canaries)
  return culprit === undefined ? reason : `${causeText(culprit)} ${exposureText(exposure!)}`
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
