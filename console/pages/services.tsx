import { useMemo, useState } from 'preact/hooks'
import { countText, numberText } from '../../lib/amounts.ts'
import { countConditions, type ConsumerList } from '../../model/consumer.ts'
import { get } from '../api/call.ts'
import { useLoaded } from '../api/load.ts'
import { rootsOf, servicesOf, type Service } from '../api/services.ts'
import { useTenants } from '../api/tenants.ts'
import { brokenCountOf, ConsumerCounts, Gaps, totalOf } from '../parts/consumers.tsx'
import { FirstStep } from '../parts/first-step.tsx'
import { Failure } from '../parts/notice.tsx'
import { link } from '../parts/route.ts'

/** Each of these requests asks all nodes. */
const updateSeconds = 10
const shownMax = 200

/** All services that the caller can read, with the states of their instances. */
export function ServicesPage () {
  const { items, isComplete, error } = useTenants()
  const services = useMemo(() => isComplete ? servicesOf(items) : [], [items, isComplete])
  const consumers = useLoaded((signal) => get<ConsumerList>('consumers?limit=2000', signal), [], updateSeconds)
  const list = consumers.error === undefined ? consumers.value : undefined
  const [search, setSearch] = useState('')
  const found = services.filter(({ id }) => id.toLowerCase().includes(search.toLowerCase()))
  if (isComplete && items.length === 0) return <FirstStep />
  return (
    <>
      <div class='heading'>
        <h1>Services {isComplete && <span class='count'>{numberText(services.length)}</span>}</h1>
        <input
          type='search' class='service-search' aria-label='Search services' placeholder='Search services'
          value={search} onInput={({ currentTarget }) => setSearch(currentTarget.value)}
        />
      </div>
      <Failure error={error ?? consumers.error} />
      {list !== undefined && <Gaps list={list} />}
      {list !== undefined && totalOf(list) > list.consumers.length && (
        <p class='hint muted'>The numbers cover {countText(list.consumers.length, 'instance')} of {numberText(totalOf(list))}, those with problems first.</p>
      )}
      {isComplete && found.length === 0 && <p class='panel empty'>No service has this name.</p>}
      <ul class='services' aria-label='Services'>
        {found.slice(0, shownMax).map((service) => <Card key={service.id} service={service} list={list} />)}
      </ul>
      {found.length > shownMax && <p class='muted'>To find the other {numberText(found.length - shownMax)}, search for a name.</p>}
    </>
  )
}

function Card ({ service, list }: { service: Service, list: ConsumerList | undefined }) {
  const roots = rootsOf(service)
  const isOwn = (tenant: string): boolean => roots.some((root) => `${tenant}/`.startsWith(`${root}/`))
  const counts = countConditions(list?.consumers.filter(({ tenant }) => isOwn(tenant)) ?? [])
  return (
    <li>
      <a class={`panel ${brokenCountOf(counts) > 0 ? 'troubled' : ''}`} href={link(['services', service.id])}>
        <span class='labelled'><b>{service.name}</b> <ConsumerCounts counts={counts} /></span>
        <small class='muted'>{[service.id, service.environments.map(({ name }) => name).join(', ')].filter(Boolean).join(' · ')}</small>
      </a>
    </li>
  )
}
