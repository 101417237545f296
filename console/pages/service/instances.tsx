import { countText, numberText } from '../../../lib/amounts.ts'
import { conditionsIn, type Consumer, type ConsumerList } from '../../../model/consumer.ts'
import { get, url } from '../../api/call.ts'
import { useLoaded, type Loaded } from '../../api/load.ts'
import type { Service } from '../../api/services.ts'
import { brokenCountOf, ConsumerCounts, Gaps, Name, Status, totalOf } from '../../parts/consumers.tsx'
import { Details } from '../../parts/details.tsx'
import { Failure, Notice } from '../../parts/notice.tsx'
import { RestrictionMarks } from '../../parts/restrictions.tsx'
import { link } from '../../parts/route.ts'
import { listText } from '../../parts/text/format.ts'

/** Each of these requests asks all nodes. */
const updateSeconds = 3
const firstCount = 6

interface Place {
  name: string
  tenant: string
  list: ConsumerList
}

/** Follows the instances of a service in each environment, production first. */
export function useInstances ({ id, environments }: Service): Loaded<Place[]> {
  const places = environments.length === 0 ? [{ name: id, tenant: id }] : environments.toReversed()
  return useLoaded((signal) => Promise.all(places.map(async ({ name, tenant }) => (
    { name, tenant, list: await get<ConsumerList>(url`tenants/${tenant}/consumers?descendants=true&limit=100`, signal) }
  ))), [], updateSeconds)
}

/** Says which environments have instances that cannot run with their values. */
export function InstanceAlarm ({ value = [] }: Loaded<Place[]>) {
  const texts = value
    .map(({ name, list }) => ({ name, total: totalOf(list), count: brokenCountOf(conditionsIn(list)) }))
    .filter(({ count }) => count > 0).map(({ name, total, count }) => `${numberText(count)} of ${numberText(total)} in ${name}`)
  if (texts.length === 0) return null
  const hasWorkload = value.some(({ list }) => list.consumers.some(({ workload }) => workload))
  return (
    <Notice kind='warning'>
      <b>Instances have failed, are unready or reject their values:</b> {listText(texts)}.
      {hasWorkload && ' A whole workload counts as one.'}
    </Notice>
  )
}

export function Instances ({ value = [], error }: Loaded<Place[]>) {
  return (
    <section aria-label='Instances'>
      <div class='heading'><h2>Instances</h2></div>
      <Failure error={error} />
      {error === undefined && value.map((place) => <Environment key={place.tenant} {...place} />)}
    </section>
  )
}

function Environment ({ name, tenant, list }: Place) {
  // The node lists those with problems first.
  const { consumers } = list
  const total = totalOf(list)
  return (
    <article class='panel card'>
      <div class='card-head'>
        <h3 class='labelled'><a href={link(['data', tenant])}>{name}</a> <RestrictionMarks tenant={tenant} hasText /></h3>
        <span class='labelled muted'>{total === 0 ? 'No instance reports' : <ConsumerCounts counts={conditionsIn(list)} />}</span>
      </div>
      <Gaps list={list} />
      {consumers.length > 0 && <Rows consumers={consumers.slice(0, firstCount)} />}
      {total > firstCount && (
        <Details summary={countText(total - firstCount, 'more instance')}>
          <Rows consumers={consumers.slice(firstCount)} />
          {total > consumers.length && <p class='card-foot muted'>and {numberText(total - consumers.length)} more</p>}
        </Details>
      )}
    </article>
  )
}

function Rows ({ consumers }: { consumers: Consumer[] }) {
  return (
    <ul class='items pairs'>
      {consumers.map((consumer, at) => <li key={at}><Name consumer={consumer} /> <Status consumer={consumer} /></li>)}
    </ul>
  )
}
