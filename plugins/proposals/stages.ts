/* Decides which changes of a proposal each stage writes into which rings. */
import { randomBytes } from 'node:crypto'
import { parentOf } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import type { ProposalContent, ProposedChange } from '../../model/proposal-record.ts'
import { rolloutLimits, type Rollout, type Stage, type StageRequest } from '../../model/rollout.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { Compare, Operation } from '../../model/types.ts'
import type { Database } from '../../storage/database/database.ts'
import { readValue } from '../../storage/read/values.ts'
import { sourcesOf } from '../../storage/rows/sources.ts'

/**
 * Returns the rollout for a proposal, or undefined without stages. Adds the rings to the conditions of the content.
 *
 * @throws Problem INVALID_FIELD, PROPOSAL_TOO_LARGE
 */
export function planRollout (
  database: Database, content: ProposalContent, requests: StageRequest[]
): Rollout | undefined {
  if (requests.length === 0) return undefined
  const puts = lastPuts(content)
  if (puts.size === 0) throw invalid('', 'must be empty for a write that puts no key: a ring cannot test a deletion')
  const stages = requests.map((request, at): Stage => (
    { ...request, rings: ringsFor(database, [...puts.keys()], requests, at), state: 'pending', bakedMs: 0 }))
  const rings = stages.flatMap((stage) => stage.rings)
  if (rings.length > rolloutLimits.rings) throw new Problem('PROPOSAL_TOO_LARGE', { limit: `${rolloutLimits.rings} rings` })
  const overrides = rings.reduce((sum, { name }) => sum + puts.get(parentOf(name))!.length, 0)
  if (overrides > rolloutLimits.overrides) {
    throw new Problem('PROPOSAL_TOO_LARGE', { limit: `${rolloutLimits.overrides} keys in all its rings together` })
  }
  const changedTenants = new Set(content.changes.map(({ tenant }) => tenant))
  const changed = rings.find(({ name }) => changedTenants.has(name))
  if (changed !== undefined) throw invalid('', `cannot name the ring ${changed.name}, because the write changes it. Make that change first`)
  content.expectedTenantNames.push(...rings.map(({ id, name }) => ({ id: String(id), name })))
  const unstaged = content.changes.length - stagedChanges(content, stages).size
  return { stages, unstaged, lease: randomBytes(8).toString('hex'), overrides: 0, clusterId: database.clusterId! }
}

function ringsFor ({ catalog, settings }: Database, tenants: string[], requests: StageRequest[], at: number): Stage['rings'] {
  const { ring, check } = requests[at]!
  if (requests.findIndex((other) => other.ring === ring) < at) throw invalid(`/${at}/ring`, 'is already the ring of an earlier stage')
  if (check !== undefined && settings.healthChecks?.some(({ name }) => name === check) !== true) {
    throw invalid(`/${at}/check`, `names no health check. An administrator can register it with: changewell checks set ${check} URL`)
  }
  const children = tenants.flatMap((tenant) => catalog.tenantByName(tenant)?.children.get(ring) ?? [])
  const rings = children.filter((child) => child.ring === true).map(({ id, name }) => ({ id, name }))
  if (rings.length > 0) return rings
  if (children.length > 0) throw invalid(`/${at}/ring`, `names the tenant ${children[0]!.name}, which was not created with --ring`)
  throw invalid(`/${at}/ring`, `names no ring of a changed tenant. To create it, run \`changewell tenants create ${tenants[0]}/${ring} --ring\``)
}

/** @throws Problem INVALID_FIELD if the changed tenants have different default stages */
export function defaultStagesFor ({ catalog, settings }: Database, content: ProposalContent): StageRequest[] {
  const puts = lastPuts(content)
  const found = (settings.defaultStages ?? []).filter(({ tenant }) => puts.has(catalog.tenant(tenant)?.name ?? ''))
  const kinds = new Set(found.map(({ stages }) => (
    JSON.stringify(stages.map(({ ring, seconds, check }) => [ring, seconds, check])))))
  if (kinds.size > 1) throw invalid('', 'is required, because the changed tenants have different default stages')
  return found[0]?.stages ?? []
}

/** Returns the changes that at least one ring gets before the last write. */
export function stagedChanges (content: ProposalContent, stages: readonly Stage[]): Set<ProposedChange> {
  const puts = lastPuts(content)
  const parents = new Set(stages.flatMap(({ rings }) => rings.map(({ name }) => parentOf(name))))
  return new Set([...parents].flatMap((tenant) => puts.get(tenant)!))
}

export interface Overrides {
  compare: Compare[]
  then: Operation[]
  /** The keys that keep an earlier override. */
  pinned: Array<Omit<Compare, 'revision'>>
}

/**
 * Returns the operations of a stage. They leave out the keys that a ring already overrides.
 *
 * @throws Problem ROLLOUT_CONFLICT
 */
export async function planOverrides (
  database: Database, content: ProposalContent, { rings }: Stage, lease: string
): Promise<Overrides> {
  const puts = lastPuts(content)
  const plan: Overrides = { compare: [], then: [], pinned: [] }
  const slices = new Slices()
  for (const { id, name: tenant } of rings) {
    const created = new Set<string>()
    for (const { collection = '', key = '', data = '', tags } of puts.get(parentOf(tenant))!) {
      if (slices.isOver) await slices.next()
      const ring = database.catalog.tenantById(id)
      if (ring === null) throw new Problem('TENANT_NOT_FOUND', { tenant })
      const isNew = sourcesOf(database.catalog, ring, collection).length === 0 && !created.has(collection)
      const own = ring.collections.get(collection)
      const override = own === undefined ? null : await readValue(database.cache, id, own.id, key)
      const other = database.leases.byId.get(override?.lease ?? '')?.rollout
      if (other !== undefined) throw new Problem('ROLLOUT_CONFLICT', { id: other, tenant: parentOf(tenant), collection, key })
      if (override !== null) {
        plan.pinned.push({ tenant, collection, key })
        continue
      }
      if (isNew) plan.then.push({ type: 'collection-create', tenant, collection })
      created.add(collection)
      plan.compare.push({ tenant, collection, key, revision: 0 })
      plan.then.push({ type: 'put', tenant, collection, key, data: Buffer.from(data), lease, ...tags && { tags } })
    }
  }
  return plan
}

/** @throws Problem ROLLOUT_CONFLICT */
export async function assertNoOtherRollout (
  database: Database, content: ProposalContent, { stages, lease }: Rollout
): Promise<void> {
  for (const stage of stages) await planOverrides(database, content, stage, lease)
}

/** Returns undefined before, between and after the stages. */
export function currentStageOf ({ stages }: Rollout): Stage | undefined {
  return stages.find(({ state }) => state === 'confirming' || state === 'baking')
}

/** Returns a rollout in which the last write has replaced the stages that have not passed, and is being watched. */
export function finishedRollout (database: Database, { isHeld, waitedMs, ...rollout }: Rollout): Rollout {
  const { clusterVersion, clusterId } = database
  const stages = rollout.stages.map(({ habits, ...stage }): Stage => stage.state === 'passed' ? stage : { ...stage, state: 'skipped' })
  const watchSeconds = Math.min(rolloutLimits.watchSeconds, Math.max(...stages.map(({ seconds }) => seconds)))
  return { ...rollout, stages, ...clusterVersion >= 4 && { watchSeconds, clusterId: clusterId! } }
}

/** Returns the puts that determine the values after the write, by the name of their tenant. */
function lastPuts ({ changes }: ProposalContent): Map<string, ProposedChange[]> {
  const last = new Map(changes.map((change) => (
    [JSON.stringify([change.tenant, change.collection, change.key]), change])))
  const byTenant = new Map<string, ProposedChange[]>()
  for (const change of last.values()) {
    if (change.type !== 'put') continue
    if (byTenant.has(change.tenant)) byTenant.get(change.tenant)!.push(change)
    else byTenant.set(change.tenant, [change])
  }
  return byTenant
}

function invalid (member: string, reason: string): Problem {
  return new Problem('INVALID_FIELD', { field: `/stages${member}`, reason })
}
