import { useMemo, useState } from 'preact/hooks'
import { countText } from '../../../lib/amounts.ts'
import type { Forecast as Facts, RolloutDetails } from '../../../presentation/responses.ts'
import { isInWaves } from '../../../presentation/rollout-progress.ts'
import { isRolling, type Proposal } from '../../api/proposals.ts'
import { ConsumerCounts, Consumers, GapNotice } from '../../parts/consumers.tsx'
import { Dialog } from '../../parts/dialog.tsx'
import { Forecast } from '../../parts/forecast.tsx'
import { badgeOf } from '../../parts/proposal-list.tsx'
import { FreezeNotice, targetsOf, useRestrictions } from '../../parts/restrictions.tsx'
import { durationText } from '../../parts/text/format.ts'

type Stage = NonNullable<Proposal['stages']>[number]

/** The stages of a rollout in their order, and the last write. */
export function Stages ({ proposal, forecast }: { proposal: Proposal, forecast: Facts | undefined }) {
  const { stages = [], unstaged = 0, rollout, state, revision } = proposal
  // The node counts the consumers of now, which say nothing about a rollout that has ended.
  const live = state === 'open' || isRolling(proposal) ? rollout : undefined
  const hasWaves = isInWaves(proposal) || stages.some(({ percent }) => percent !== undefined)
  const [lastLabel, lastTone] = lastWriteStatusOf(proposal)
  return (
    <section aria-label='Stages'>
      <h2>Stages</h2>
      {isRolling(proposal) && <p class='hint'>This rollout has started, but its changes are not written yet.</p>}
      {state === 'paused' && proposal.pauseCause === 'frozen' && <Freezes proposal={proposal} />}
      {isRolling(proposal) && <GapNotice gaps={live?.gaps ?? []} />}
      <ol class='rings'>
        {stages.map((stage, at) => (
          <StageCard key={at} stage={stage} proposal={proposal} counts={live?.stages[at]!.consumers} />
        ))}
        <li class={lastTone}>
          <div class='ring-head'><h3>All others</h3> <span class='pill'>{lastLabel}</span></div>
          <progress aria-label='Last write' value={revision === undefined ? 0 : 1} />
          <p class='muted'>
            {hasWaves ? 'In waves, then one write.' : 'One write after the stages.'}
            {unstaged > 0 && ` It includes ${countText(unstaged, 'change')} that no stage tries.`}
          </p>
        </li>
      </ol>
      {forecast !== undefined && <Forecast forecast={forecast} stages={stages} />}
    </section>
  )
}

/** The freezes that the changes of a rollout can reach. */
function Freezes ({ proposal: { changes } }: { proposal: Proposal }) {
  const { freezes } = useRestrictions(useMemo(() => targetsOf(changes), [changes]))
  return <FreezeNotice freezes={freezes}>The rollout continues by itself after the freeze.</FreezeNotice>
}

interface StageProps {
  stage: Stage
  proposal: Proposal
  counts: RolloutDetails['stages'][number]['consumers'] | undefined
}

function StageCard ({ stage, proposal, counts }: StageProps) {
  const { ring, percent, state, seconds, secondsLeft, check } = stage
  const [isListed, setListed] = useState(false)
  const [label, tone] = statusOf(stage, proposal)
  // Tenants with different protections have stages of their own.
  const [, name = ring, group] = /^(\S+) of (.+)$/.exec(ring) ?? []
  const total = Object.values(counts ?? {}).reduce((sum, count) => sum + count, 0)
  const baked = state === 'baking' && seconds > 0 ? 1 - secondsLeft / seconds : 0
  return (
    <li class={`tone-${tone}`}>
      <div class='ring-head'><h3>{name}</h3> <span class='pill'>{label}</span></div>
      {group !== undefined && <p class='ring-group'>of {group}</p>}
      <progress aria-label='Time of the stage' value={state === 'passed' ? 1 : baked} />
      <p class='muted'>
        {isRolling(proposal) && state === 'confirming' && 'Waits for its instances, then '}
        {isRolling(proposal) && state === 'baking' && <><b>{durationText(secondsLeft)} left</b> of </>}
        {durationText(seconds)}{check !== undefined && ` · health check ${check}`}
      </p>
      {percent !== undefined && state === 'skipped' && <p class='muted'>No program could try the values, or a person has finished the rollout.</p>}
      {counts !== undefined && percent === undefined && (
        <p class='ring-consumers'>
          {total === 0
            ? <span class='badge rename'>no instances</span>
            : <button class='quiet' onClick={() => setListed(true)}>{countText(total, 'instance')}</button>}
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
    <Dialog label={`Instances of ${ring}`} onClose={onClose}>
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
  if (proposal.state === 'aborted') return state === 'passed' ? ['taken back', 'neutral'] : ['stopped here', 'warning']
  if (state === 'passed') return [state, 'good']
  return proposal.state === 'paused' ? ['paused', 'warning'] : [state === 'baking' ? 'trying' : 'starting', 'active']
}

function lastWriteStatusOf (proposal: Proposal): [label: string, toneClass: string] {
  if (isInWaves(proposal)) return proposal.state === 'paused' ? ['paused', 'tone-warning'] : ['in waves', 'tone-active']
  if (proposal.revision === undefined) return [waitingText(proposal), 'tone-neutral']
  const { label, tone } = badgeOf(proposal)
  return [label === 'applied' ? 'written' : label, tone]
}

function waitingText (proposal: Proposal): string {
  return proposal.state === 'open' || isRolling(proposal) ? 'pending' : 'not reached'
}
