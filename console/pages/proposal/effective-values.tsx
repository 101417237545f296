import type { ProposalEffects } from '../../../presentation/responses.ts'
import { effectiveLines } from '../../../presentation/review.ts'
import type { Proposal } from '../../api/proposals.ts'

/** The values that tenants get after the whole write, where the changes do not show them. */
export function EffectiveValues ({ proposal, effects }: { proposal: Proposal, effects: ProposalEffects }) {
  const groups = effectiveLines(proposal, effects)
  if (groups.length === 0) return null
  return (
    <section aria-label='Effective values'>
      <h2>Effective values</h2>
      {groups.map(({ heading, lines }, at) => (
        <div key={at} class='panel card'>
          <h3 class='card-head'>{heading}</h3>
          <ul class='items pairs'>{lines.map((line) => <li key={line}><code>{line}</code></li>)}</ul>
        </div>
      ))}
    </section>
  )
}
