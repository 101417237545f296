import type { ComponentChildren } from 'preact'
import { numberText } from '../../../lib/amounts.ts'
import { groupBy } from '../../../lib/group-by.ts'
import { conditionOf, probeFailureOf, type Consumer } from '../../../model/consumer.ts'
import { instanceLabel } from '../../../presentation/caught.ts'
import type { ProposalSummary } from '../../../presentation/responses.ts'
import { findService, type Service } from '../../api/services.ts'
import { Details } from '../../parts/details.tsx'
import { ProposalList } from '../../parts/proposal-list.tsx'
import { ReachedRolloutCard } from '../../parts/reached-rollout.tsx'
import { link } from '../../parts/route.ts'
import type { Activity } from './activity.ts'
import { failingOf, programOf } from './row.ts'

/** More would push the services off the screen. */
const shownMax = 2

interface Props {
  activity: Activity
  instances: Consumer[]
  services: Service[]
}

/** Shows the decisions that wait for the caller and the recent failures, or nothing. */
export function Attention ({ activity: { active, recent, partial }, instances, services }: Props) {
  const programs = [...groupBy(failingOf(instances), programOf).values()]
  const stopped = partial.filter(({ state }) => state !== 'running')
  return (
    <div class='attention'>
      <Proposals title='Waiting for you' proposals={active.filter(needsCaller)} />
      <Section title='Failing instances' items={programs}>
        {(shown) => (
          <ul class='panel items'>
            {shown.map((failing) => (
              <Program key={programOf(failing[0]!)} failing={failing} services={services} />
            ))}
          </ul>
        )}
      </Section>
      <Proposals
        title='Harmful in the last day'
        proposals={recent.filter(({ verdict }) => verdict?.result === 'bad')}
      />
      <Proposals
        title='Taken back in the last day'
        proposals={recent.filter(({ state }) => state === 'aborted')}
      />
      <Section title='Rollouts that reach your tenants' items={stopped} limit={1}>
        {(shown) => shown.map((each) => <ReachedRolloutCard key={each.id} rollout={each} />)}
      </Section>
    </div>
  )
}

interface SectionProps<Item> {
  title: string
  items: Item[]
  limit?: number
  children: (shown: Item[]) => ComponentChildren
}

function Section<Item> ({ title, items, limit = shownMax, children }: SectionProps<Item>) {
  if (items.length === 0) return null
  const rest = items.slice(limit)
  return (
    <section aria-label={title}>
      <h2>{title}</h2>
      {children(items.slice(0, limit))}
      {rest.length > 0 && (
        <Details summary={`${numberText(rest.length)} more`}>{children(rest)}</Details>
      )}
    </section>
  )
}

function Proposals ({ title, proposals }: { title: string, proposals: ProposalSummary[] }) {
  return (
    <Section title={title} items={proposals}>
      {(shown) => <ProposalList label={title} proposals={shown} />}
    </Section>
  )
}

function Program ({ failing, services }: { failing: Consumer[], services: Service[] }) {
  const first = failing[0]!
  const { name, tenant, instance, rejected } = first
  const service = findService(services, tenant)
  const path = service === undefined ? ['data', tenant] : ['services', service.id]
  const condition = conditionOf(first)
  const others = failing.length > 1 ? ` and ${numberText(failing.length - 1)} more` : ''
  return (
    <li>
      <a class='proposal-row' href={link(path)}>
        <span class='pill tone-bad'>{condition}</span>
        <span class='proposal-text'>
          <span><b>{name}</b> <span class='muted'>in {tenant}</span></span>
          <span class='excerpt'>
            {condition === 'unready' ? probeFailureOf(first) : rejected?.reason}
          </span>
          {instance !== '' && <span class='muted'>{instanceLabel(first)}{others}</span>}
        </span>
      </a>
    </li>
  )
}

function needsCaller ({ state, actions }: ProposalSummary): boolean {
  // Only its author can withdraw or renew it.
  if (state === 'outdated') return actions.includes('withdraw')
  return actions.includes(state === 'paused' ? 'abort' : 'approve')
}
