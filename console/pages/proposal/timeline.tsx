import { percentOf } from '../../../model/trial.ts'
import { authorText } from '../../../presentation/author-text.ts'
import type { Proposal } from '../../api/proposals.ts'
import { link } from '../../parts/route.ts'
import { timeText } from '../../parts/text/format.ts'

const tones: Record<string, string> = {
  approved: 'good',
  'stage-passed': 'good',
  outdated: 'warning',
  paused: 'warning',
  retried: 'warning',
  unconfirmed: 'warning',
  rejected: 'bad',
  aborted: 'warning',
}

/** The events of a proposal, oldest first. The top of the page explains an abort. */
export function Timeline ({ events }: Pick<Proposal, 'events'>) {
  return (
    <section aria-label='Timeline'>
      <h2>Timeline</h2>
      <ol class='timeline'>
        {events.map((event) => {
          const { type, sequence, ring, identity, reason, timestamp, previous, revision } = event
          return (
            <li key={sequence} class={`tone-${tones[type] ?? 'neutral'}`}>
              <p><b>{type.replace('-', ' ')}</b>{ring !== undefined && ` ${percentOf(ring.split(' of ')[0]!) === undefined ? 'in' : 'at'} ${ring}`}{identity !== undefined && ` by ${authorText(identity, event)}`}</p>
              {reason !== undefined && type !== 'aborted' && <blockquote>{reason}</blockquote>}
              <small>
                <time dateTime={timestamp}>{timeText(timestamp)}</time>
                {previous !== undefined && <> · <a href={link(['changes', String(revision)])}>revision {revision}</a></>}
              </small>
            </li>
          )
        })}
      </ol>
    </section>
  )
}
