import type { ProposalEffects } from '../../presentation/responses.ts'
import { authorText } from '../../presentation/author-text.ts'
import { alarmOf } from '../../presentation/requests.ts'
import { get, url } from '../api/call.ts'
import { useLoaded } from '../api/load.ts'
import { isRolling, useProposal, type Proposal } from '../api/proposals.ts'
import { Commit } from '../parts/commit.tsx'
import { Moment } from '../parts/moment.tsx'
import { Failure } from '../parts/notice.tsx'
import { badgeOf, extentText, titleOf } from '../parts/proposal-list.tsx'
import { ReachedPart } from '../parts/reached-rollout.tsx'
import { link } from '../parts/route.ts'
import { Canaries } from './proposal/canaries.tsx'
import { Decision } from './proposal/decision.tsx'
import { Deliveries, useProposalDeliveries, withVerdict } from './proposal/deliveries.tsx'
import { Differences } from './proposal/differences.tsx'
import { EffectiveValues } from './proposal/effective-values.tsx'
import { Effects } from './proposal/effects.tsx'
import { Erasure } from './proposal/erasure.tsx'
import { Programs } from './proposal/programs.tsx'
import { Requests } from './proposal/requests.tsx'
import { Results } from './proposal/results.tsx'
import { Stages } from './proposal/stages.tsx'
import { Timeline } from './proposal/timeline.tsx'

/** One proposal or rollout, from its review to its delivery. */
export function ProposalPage ({ id }: { id: string }) {
  const { value: proposal, error, reload } = useProposal(id)
  if (proposal === undefined) return <><Path /><ReachedPart id={id} error={error} /></>
  return <Review stored={proposal} error={error} reload={reload} />
}

function Path () {
  return <p class='path'><a href={link(['proposals'])}>Proposals and rollouts</a></p>
}

function Review ({ stored, error, reload }: { stored: Proposal, error: Error | undefined, reload: () => void }) {
  const deliveries = useProposalDeliveries(stored)
  const proposal = withVerdict(stored, deliveries)
  const { id } = proposal
  const isOpen = proposal.state === 'open'
  // This request calls the validation hooks, so only the user repeats it.
  const checked = useLoaded(async (signal) => isOpen ? get<ProposalEffects>(url`proposals/${id}/effects`, signal) : undefined, [isOpen])
  const effects = isOpen && checked.error === undefined ? checked.value : undefined
  const checkAgain = (): void => {
    reload()
    checked.reload()
  }
  const { author, approver, needsApproval, createdAt } = proposal
  const { label, tone } = badgeOf(proposal)
  // A reviewer needs the differences first. Afterwards, the progress matters most.
  const hasStarted = !needsApproval || approver !== undefined
  const stages = proposal.stages !== undefined && <Stages proposal={proposal} forecast={effects?.forecast} />
  const results = proposal.rollout?.results ?? proposal.results
  const programs = proposal.rollout?.programs ?? []
  const counted = proposal.requests ?? []
  const isLive = isRolling(proposal) || proposal.isWatched === true
  const requests = counted.length > 0 && <Requests programs={counted} expect={proposal.expect} isLive={isLive} />
  // The figures of an alarm explain the result, so they come first.
  const alarm = alarmOf(proposal)
  return (
    <div class='review'>
      <Path />
      <h1>{titleOf(proposal)} <span class='muted'>#{id}</span></h1>
      <p class='byline'>
        <span class={`pill ${tone}`}>{label}</span>{' '}
        <b>{authorText(author, proposal) ?? 'An anonymous caller'}</b> {needsApproval ? 'proposed' : 'started a rollout of'} {extentText(proposal)}
        {' · '}<Moment time={createdAt} /><Commit of={proposal} hasLink />
      </p>
      <Failure error={error} />
      <Decision proposal={proposal} effects={effects} onChange={reload} />
      {alarm !== undefined && requests}
      {deliveries.tenants.length > 0 && <Deliveries {...deliveries} revision={proposal.revision!} />}
      {proposal.exposure !== undefined && <Canaries exposure={proposal.exposure} alarm={alarm} />}
      {hasStarted && stages}
      {alarm === undefined && requests}
      {results !== undefined && <Results results={results} />}
      {programs.length > 0 && <Programs programs={programs} />}
      <div class='columns'>
        <div>
          <Differences proposal={proposal} effects={effects} />
          {effects !== undefined && <EffectiveValues proposal={proposal} effects={effects} />}
          {!hasStarted && stages}
        </div>
        <div class='side'>
          {isOpen && <Effects proposal={proposal} effects={effects} error={checked.error} onCheck={checkAgain} />}
          <Timeline events={proposal.events} />
          <Erasure proposal={proposal} onChange={reload} />
        </div>
      </div>
    </div>
  )
}
