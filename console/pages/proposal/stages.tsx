import { useState } from 'preact/hooks'
import { countText } from '../../../lib/amounts.ts'
import type { RolloutDetails } from '../../../presentation/responses.ts'
import { isRolling, type Proposal } from '../../api/proposals.ts'
import { ConsumerCounts, Consumers, GapNotice } from '../../parts/consumers.tsx'
import { Dialog } from '../../parts/dialog.tsx'
import { badgeOf } from '../../parts/proposal-list.tsx'
import { durationText } from '../../parts/text/format.ts'

type Stage = NonNullable<Proposal['stages']>[number]

/** The rings of a rollout in their order, and the last write. */
export function Stages ({ proposal }: { proposal: Proposal }) {
  const { stages = [], unstaged = 0, rollout, state, revision } = proposal
  // The node counts the consumers of now, which say nothing about a rollout that has ended.
  const live = state === 'open' || isRolling(proposal) ? rollout : undefined
  const [lastLabel, lastTone] = lastWriteStatusOf(proposal)
  return (
    <section aria-label='Stages'>
      <h2>Stages</h2>
      {isRolling(proposal) && <GapNotice gaps={live?.gaps ?? []} />}
      <ol class='rings'>
        {stages.map((stage, at) => (
          <Ring key={stage.ring} stage={stage} proposal={proposal} counts={live?.stages[at]!.consumers} />
        ))}
        <li class={lastTone}>
          <div class='ring-head'><h3>All others</h3> <span class='pill'>{lastLabel}</span></div>
          <progress aria-label='Last write' value={revision === undefined ? 0 : 1} />
          <p class='muted'>
            One write after the stages.
            {unstaged > 0 && ` It includes ${countText(unstaged, 'change')} that no ring tests.`}
          </p>
        </li>
      </ol>
    </section>
  )
}

interface RingProps {
  stage: Stage
  proposal: Proposal
  counts: RolloutDetails['stages'][number]['consumers'] | undefined
}

function Ring ({ stage, proposal, counts }: RingProps) {
  const { ring, state, seconds, secondsLeft, check } = stage
  const [isListed, setListed] = useState(false)
  const [label, tone] = statusOf(stage, proposal)
  const total = Object.values(counts ?? {}).reduce((sum, count) => sum + count, 0)
  const baked = state === 'baking' && seconds > 0 ? 1 - secondsLeft / seconds : 0
  return (
    <li class={`tone-${tone}`}>
      <div class='ring-head'><h3>{ring}</h3> <span class='pill'>{label}</span></div>
      <progress aria-label='Time of the stage' value={state === 'passed' ? 1 : baked} />
      <p class='muted'>
        {isRolling(proposal) && state === 'confirming' && 'Waits for its consumers, then '}
        {isRolling(proposal) && state === 'baking' && <><b>{durationText(secondsLeft)} left</b> of </>}
        {durationText(seconds)}{check !== undefined && ` · health check ${check}`}
      </p>
      {counts !== undefined && (
        <p class='ring-consumers'>
          {total === 0
            ? <span class='badge rename'>no consumers</span>
            : <button class='quiet' onClick={() => setListed(true)}>{countText(total, 'consumer')}</button>}
          <ConsumerCounts counts={counts} />
        </p>
      )}
      {isListed && <RingConsumers stage={stage} onClose={() => setListed(false)} />}
    </li>
  )
}

function RingConsumers ({ stage: { ring, tenants }, onClose }: { stage: Stage, onClose: () => void }) {
  const [tenant, setTenant] = useState(tenants[0]!)
  return (
    <Dialog label={`Consumers of ${ring}`} onClose={onClose}>
      <label class='ring-choice'>
        Ring
        <select value={tenant} onChange={({ currentTarget }) => setTenant(currentTarget.value)}>
          {tenants.map((name) => <option key={name} value={name}>{name}</option>)}
        </select>
      </label>
      <Consumers key={tenant} tenant={tenant} />
    </Dialog>
  )
}

/** A stage keeps its state when the rollout pauses or ends. */
function statusOf ({ state }: Stage, proposal: Proposal): [label: string, tone: string] {
  if (state === 'pending') return [waitingText(proposal), 'neutral']
  if (state === 'skipped') return [state, 'neutral']
  if (proposal.state === 'aborted') return state === 'passed' ? ['taken back', 'neutral'] : ['aborted', 'bad']
  if (state === 'passed') return [state, 'good']
  return proposal.state === 'paused' ? ['paused', 'warning'] : [state, 'active']
}

function lastWriteStatusOf (proposal: Proposal): [label: string, toneClass: string] {
  if (proposal.revision === undefined) return [waitingText(proposal), 'tone-neutral']
  const { label, tone } = badgeOf(proposal)
  return [label === 'applied' ? 'written' : label, tone]
}

function waitingText (proposal: Proposal): string {
  return proposal.state === 'open' || isRolling(proposal) ? 'pending' : 'not reached'
}
