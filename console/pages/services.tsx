import { useMemo, useState } from 'preact/hooks'
import { numberText } from '../../lib/amounts.ts'
import { conditionOf, gapsOf, type ConsumerList } from '../../model/consumer.ts'
import { isWithin } from '../../model/names.ts'
import { findFaults } from '../../presentation/cluster-faults.ts'
import { listRisks } from '../../presentation/cluster-risks.ts'
import type { Tenant, TenantPage } from '../../presentation/responses.ts'
import { ApiError, get } from '../api/call.ts'
import { useCaller } from '../api/caller.ts'
import { readCluster } from '../api/cluster.ts'
import { useLoaded, type Loaded } from '../api/load.ts'
import { useProtections } from '../api/protections.ts'
import { rootsMax } from '../api/reached.ts'
import { environmentsOf, groupByTop, parentOf, servicesOf } from '../api/services.ts'
import { useTenants } from '../api/tenants.ts'
import { Gaps, totalOf } from '../parts/consumers.tsx'
import { FirstStep } from '../parts/first-step.tsx'
import { Failure, Notice } from '../parts/notice.tsx'
import { link } from '../parts/route.ts'
import { noActivity, readActivity } from './services/activity.ts'
import { Attention } from './services/attention.tsx'
import { compareWithGit, type GitComparison } from './services/git.ts'
import { freezesOf, rolloutsOf, toneOf, tones, type Row } from './services/row.ts'
import { ServiceTable, type Coverage } from './services/table.tsx'

/** The list of instances and the state of the cluster each ask all nodes. */
const updateSeconds = 10
const gitSeconds = 30
const shownMax = 200
const otherTenantsMax = 20

/** The first page has the decisions of the caller, and one row for each environment of each service. */
export function ServicesPage () {
  const { admin, read } = useCaller()
  return (
    <>
      {admin && <ClusterFaults />}
      {read.length === 0 ? <FirstStep /> : <Tenants />}
    </>
  )
}

function Tenants () {
  const [attempt, setAttempt] = useState(0)
  const { items, isComplete, error } = useTenants([attempt])
  if (!isComplete) return <Failure error={error} />
  return items.length === 0 ? <Empty onTenant={() => setAttempt(attempt + 1)} /> : <Services tenants={items} />
}

/** Shows the first step until the caller sees a tenant. */
function Empty ({ onTenant }: { onTenant: () => void }) {
  useLoaded(async (signal) => {
    if ((await get<TenantPage>('tenants?limit=1', signal)).tenants.length > 0) onTenant()
  }, [], 3)
  return <FirstStep />
}

function Services ({ tenants }: { tenants: readonly Tenant[] }) {
  const { services, environments, roots } = useMemo(() => {
    const services = servicesOf(tenants)
    const readable = new Set(tenants.map(({ name }) => name))
    const roots = [...readable].filter((name) => !readable.has(parentOf(name)))
    return { services, environments: services.flatMap(environmentsOf).map(({ tenant }) => tenant), roots }
  }, [tenants])
  const seesAll = useCaller().read.includes('*')
  const protections = useProtections()
  const consumers = useLoaded((signal) => get<ConsumerList>('consumers?limit=2000', signal), [], updateSeconds)
  const activity = useLoaded((signal) => readActivity(seesAll ? [] : roots, signal), [], updateSeconds)
  const known = activity.value ?? noActivity
  const isLoading = activity.value === undefined && activity.error === undefined
  // The start and the end of a rollout change the comparison.
  const activeIds = [...known.active, ...known.partial].map(({ id, state }) => id + state).join()
  const git = useLoaded(async (signal) => (
    isLoading ? undefined : await compareWithGit(environments, roots, signal)
  ), [isLoading, activeIds], gitSeconds)
  const [search, setSearch] = useState('')

  const list = consumers.error === undefined ? consumers.value : undefined
  const instancesIn = groupByTop(list?.consumers ?? [], environments)
  function rowOf ({ name, tenant }: Pick<Row, 'name' | 'tenant'>): Row {
    const instances = instancesIn.get(tenant) ?? []
    return {
      name,
      tenant,
      instances,
      rollouts: rolloutsOf(tenant, instances, known),
      freezes: freezesOf(tenant, protections.list),
      git: git.error === undefined ? git.value?.states.get(tenant) : { text: 'Unknown' },
    }
  }
  const groups = services.filter(({ id }) => id.toLowerCase().includes(search.toLowerCase())).map((service) => {
    const rows = environmentsOf(service).map(rowOf)
    const rank = Math.min(...rows.map((row) => tones.indexOf(toneOf(row))))
    return { service, rows, rank, isIdle: rows.every(({ instances }) => instances.length === 0) }
  }).sort((a, b) => a.rank - b.rank || Number(a.isIdle) - Number(b.isIdle))
  const hasGit = (git.value?.states.size ?? 0) > 0

  return (
    <>
      <div class='heading'>
        <h1>Services <span class='count'>{numberText(services.length)}</span></h1>
        <input
          type='search' class='service-search' aria-label='Search services' placeholder='Search services'
          value={search} onInput={({ currentTarget }) => setSearch(currentTarget.value)}
        />
      </div>
      <Failure error={consumers.error ?? activity.error} />
      {protections.error !== undefined && <Notice kind='warning'>The list of freezes can be outdated. {protections.error.message}</Notice>}
      {list !== undefined && <Gaps list={list} />}
      {!seesAll && roots.length > rootsMax && (
        <Notice kind='warning'>Your roles cover more than {rootsMax} separate tenants, so rollouts of their defaults can be missing.</Notice>
      )}
      <GitNotice {...git} roots={roots} />
      {search === '' && <Attention activity={known} instances={list?.consumers ?? []} services={services} />}
      {groups.length === 0
        ? <p class='panel empty'>No service has this name.</p>
        : <ServiceTable groups={groups.slice(0, shownMax)} coverage={coverageOf(consumers)} hasGit={hasGit} />}
      {groups.length > shownMax && <p class='muted'>To find the other {numberText(groups.length - shownMax)}, search for a name.</p>}
    </>
  )
}

function coverageOf ({ value, error }: Loaded<ConsumerList>): Coverage {
  if (error !== undefined) return 'unknown'
  if (value === undefined) return 'loading'
  if (gapsOf(value).length > 0) return 'unknown'
  if (totalOf(value) === value.consumers.length) return 'all'
  // The node lists those with problems first.
  return value.consumers.some((each) => conditionOf(each) === 'current') ? 'problems' : 'unknown'
}

function GitNotice ({ value, error, roots }: Loaded<GitComparison | undefined> & { roots: string[] }) {
  // During an upgrade, a load balancer can send the request to a node of 0.4.0.
  if (error instanceof ApiError && ['ROUTE_NOT_FOUND', 'CLUSTER_VERSION_TOO_LOW'].includes(error.code)) return null
  const { gaps = [], others = [] } = error === undefined ? value ?? {} : { gaps: [error.message] }
  if (gaps.length + others.length === 0) return null
  // A team sees the defaults of a hidden ancestor in its own tenant.
  const pathOf = (tenant: string): string[] => ['data', roots.find((root) => isWithin(root, tenant)) ?? tenant]
  return (
    <Notice kind='warning'>
      {gaps.length > 0 && <p>The comparison with Git is incomplete. {gaps.join(' ')}</p>}
      {others.slice(0, otherTenantsMax).map(({ tenant, text }) => (
        <p key={tenant}><a class='inline' href={link(pathOf(tenant))}>{tenant}</a> differs from Git: {text}.</p>
      ))}
      {others.length > otherTenantsMax && <p>and {numberText(others.length - otherTenantsMax)} more</p>}
    </Notice>
  )
}

/** Sends an administrator to Operations if a node has a problem. */
function ClusterFaults () {
  const { value } = useLoaded((signal) => readCluster({ admin: true }, signal), [], updateSeconds)
  if (value === undefined) return null
  const [fault] = [...findFaults(value.cluster.leader, value.nodes), ...listRisks(value.nodes)]
  if (fault === undefined) return null
  return <Notice kind='warning'><b>{fault.problem}</b> <a class='inline' href={link(['operations'])}>Show the nodes</a></Notice>
}
