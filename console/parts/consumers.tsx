import {
  conditionsIn, gapsOf, probeFailureOf, type Condition, type Consumer, type ConsumerList,
} from '../../model/consumer.ts'
import { instanceLabel } from '../../presentation/caught.ts'
import { requestCountsText } from '../../presentation/requests.ts'
import { kindOf, labelOf, triedRolloutsOf, type Reporter } from '../../presentation/workloads.ts'
import { get, url } from '../api/call.ts'
import { countText, numberText } from '../../lib/amounts.ts'
import { useLoaded } from '../api/load.ts'
import { link } from './route.ts'
import { Moment } from './moment.tsx'
import { Failure, Notice } from './notice.tsx'
import { Table } from './table.tsx'
import { toMarkers } from './text/invisible.ts'

/** The node stops counting the lag here. */
const lagMax = 1000

const kindMeanings = {
  job: 'A job keeps its values until it ends.',
  'whole workload': 'A controller reports for all its instances, which get new values in a rolling update.',
  'extra instance': 'It runs beside its workload, and only while it tries a rollout.',
}

/** The instances that read a tenant or its descendants, and how far they are. */
export function Consumers ({ tenant }: { tenant: string }) {
  const { value, error } = useLoaded((signal) => get<ConsumerList>(url`tenants/${tenant}/consumers?descendants=true&limit=100`, signal), [], 2)
  const total = value === undefined ? 0 : totalOf(value)
  const hasRequests = value?.consumers.some(({ requests }) => requests !== undefined) === true
  return (
    <section>
      <div class='heading'>
        <h2>Instances</h2>
        {value !== undefined && <ConsumerCounts counts={conditionsIn(value)} />}
      </div>
      <Failure error={error} />
      {value !== undefined && <Gaps list={value} />}
      {value !== undefined && total === 0 && (
        <p class='muted'>
          No instance reports that it reads this tenant. <code>changewell run</code>,{' '}
          <code>changewell sync</code> and the libraries report by default.
        </p>
      )}
      {value !== undefined && total > 0 && (
        <Table
          label='Instances' headings={['Name', 'State', 'Tenant', 'Revision', 'Lag', 'Last report', ...hasRequests ? ['Since its start'] : []]}
          rows={value.consumers.map((consumer) => [
            <Name key='name' consumer={consumer} />,
            <Status key='state' consumer={consumer} />,
            consumer.tenant,
            consumer.revision,
            consumer.lag === 0 ? 'none' : `${consumer.lag >= lagMax ? 'at least ' : ''}${countText(consumer.lag, 'change')}`,
            <Moment key='time' time={consumer.reportedAt} />,
            ...hasRequests ? [consumer.requests ? requestCountsText(consumer.requests) : 'no counters'] : [],
          ])}
        />
      )}
      {value !== undefined && total > value.consumers.length && <p class='muted'>and {numberText(total - value.consumers.length)} more</p>}
    </section>
  )
}

interface CountsProps {
  counts: Partial<Record<Condition, number>>
  /** Replace the names of some conditions. */
  words?: Record<string, string>
}

export function ConsumerCounts ({ counts, words = {} }: CountsProps) {
  const present = Object.entries(counts).filter(([, count]) => count > 0)
  return <>{present.map(([state, count]) => <span key={state} class={`state ${state}`}>{numberText(count)} {words[state] ?? state}</span>)}</>
}

/** Returns the number of consumers that cannot work with their values. */
export function brokenCountOf ({ failed, rejected, unready }: Record<Condition, number>): number {
  return failed + rejected + unready
}

export function totalOf ({ counts }: ConsumerList): number {
  return Object.values(counts).reduce((sum, count) => sum + count, 0)
}

export function Name ({ consumer }: { consumer: Consumer }) {
  const { name, instance } = consumer
  return (
    <span>
      {name} <span class='muted' title={toMarkers(instance)}>{instance && instanceLabel(consumer)}</span><Kind reporter={consumer} />
    </span>
  )
}

/** Labels a report that does not come from an ordinary instance. */
export function Kind ({ reporter }: { reporter: Reporter }) {
  const kind = kindOf(reporter)
  return kind === undefined ? null : <span class='badge kind' title={kindMeanings[kind]}>{kind}</span>
}

export function Status ({ consumer }: { consumer: Consumer }) {
  const { state, rejected, revoked, replaced, readiness, workload, spare } = consumer
  const label = labelOf(consumer)
  // The reason of a controller can also be the progress of an update.
  const source = workload || spare ? '' : 'Probe: '
  const probeFailure = probeFailureOf(consumer)
  return (
    <span>
      <span class={`state ${replaced ? 'late' : label}`}>{replaced ? 'replaced' : label}</span>
      {triedRolloutsOf(consumer).map((id) => <a key={id} class='badge trial' href={link(['rollouts', String(id)])}>canary of #{id}</a>)}
      {revoked && <span class='reason'>Its credentials can no longer read the tenant.</span>}
      {replaced && <span class='reason'>A later write has replaced the value.</span>}
      {rejected !== undefined && state !== 'current' && (
        <span class='reason'><a href={link(['changes', String(rejected.revision)])}>Revision {rejected.revision}</a>: {rejected.reason}</span>
      )}
      {probeFailure !== undefined && <span class={readiness!.state === 'unready' ? 'reason' : 'reason muted'}>{source}{probeFailure}</span>}
    </span>
  )
}

export function Gaps ({ list }: { list: ConsumerList }) {
  return <GapNotice gaps={gapsOf(list)} />
}

export function GapNotice ({ gaps }: { gaps: string[] }) {
  return gaps.length === 0 ? null : <Notice kind='warning'>Instances can be missing. {gaps.join(' ')}</Notice>
}
