/* Decides which changes of a proposal each stage tries, and in which rings. */
import { randomBytes } from 'node:crypto'
import { groupBy } from '../../../../lib/group-by.ts'
import { assertClusterVersion } from '../../../../model/cluster-version.ts'
import { isWithin, parentOf } from '../../../../model/names.ts'
import { Problem } from '../../../../model/problem.ts'
import type { Results } from '../../../../model/program-result.ts'
import { proposalLimits, type ProposalContent, type ProposalRecord, type ProposedChange } from '../../../../model/proposal-record.ts'
import {
  isStageOf, isTrialStage, labelOf, ownLabelOf, rolloutLimits, watchSecondsOf, withoutRings, type Rollout,
  type Stage, type StageRequest,
} from '../../../../model/rollout-record.ts'
import { Slices } from '../../../../lib/pacing/slices.ts'
import { isMistypedPercent, percentOf } from '../../../../model/trial.ts'
import type { Compare, Operation } from '../../../../model/types.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { PendingWrite, readDifferences, sharingOf } from '../../../../storage/plan/pending-write.ts'
import { readValue } from '../../../../storage/read/values.ts'
import type { TenantNode } from '../../../../storage/rows/catalog.ts'
import { sourcesOf } from '../../../../storage/rows/sources.ts'

export type WantedStage = StageRequest & Pick<Stage, 'source' | 'group'>

/**
 * Returns the rollout for a proposal, or undefined without stages. Adds the rings to the conditions of the content.
 *
 * @throws Problem INVALID_FIELD, PROPOSAL_TOO_LARGE, CLUSTER_VERSION_TOO_LOW
 */
export async function planRollout (
  database: Database, content: ProposalContent, requests: WantedStage[]
): Promise<Rollout | undefined> {
  if (requests.length === 0) return undefined
  if (requests.length > rolloutLimits.groupedStages) {
    throw new Problem('PROPOSAL_TOO_LARGE', { limit: `${rolloutLimits.groupedStages} stages for all reached tenants together` })
  }
  const puts = new RingPuts(database, content)
  const stages: Stage[] = []
  for (const at of requests.keys()) stages.push(await planStage(database, puts, requests, at))
  assertRising(stages.map(({ source, percent }) => source === undefined ? percent : undefined))
  const rings = stages.flatMap((stage) => stage.rings)
  const changedTenants = new Set(content.changes.map(({ tenant }) => tenant))
  const changed = rings.find(({ name }) => changedTenants.has(name))
  if (changed !== undefined) throw invalid('', `cannot name the ring ${changed.name}, because the write changes it. Make that change first`)
  content.expectedTenantNames.push(...rings.map(({ id, name }) => ({ id: String(id), name })))
  const unstaged = content.changes.length - stagedChanges(content, stages).size
  return { stages, unstaged, lease: randomBytes(8).toString('hex'), overrides: 0, clusterId: database.clusterId! }
}

/**
 * Checks the stages of a protection. Its rings need not exist, and a name such as `5%` is always a percentage.
 *
 * @throws Problem INVALID_FIELD
 */
export function checkStages (database: Database, requests: StageRequest[]): void {
  const labels = requests.map(labelOf)
  for (const [at, label] of labels.entries()) {
    checkStage(database, requests, at)
    checkPercent(label, at)
    if (label.includes('/')) throw invalid(`/${at}/ring`, 'must be only the last segment of the name of a ring')
  }
  assertRising(labels.map((label) => percentOf(label)))
}

function checkStage ({ settings }: Database, requests: StageRequest[], at: number): void {
  const { check } = requests[at]!
  const labels = requests.map(labelOf)
  if (labels.indexOf(labels[at]!) < at) throw invalid(`/${at}/ring`, 'is already the ring of an earlier stage')
  if (check !== undefined && settings.healthChecks?.some(({ name }) => name === check) !== true) {
    throw invalid(`/${at}/check`, `names a health check that does not exist. An administrator can register it with: changewell checks set ${check} URL`)
  }
}

function checkPercent (label: string, at: number): void {
  const percent = percentOf(label) ?? 1
  if (percent === 0 || percent > 100) throw invalid(`/${at}/ring`, 'must be a percentage above 0% and up to 100%')
  if (isMistypedPercent(label)) throw invalid(`/${at}/ring`, 'is neither a ring nor a percentage. Write a percentage as 5%, and separate stages with commas')
}

function assertRising (percents: Array<number | undefined>): void {
  const falling = percents.findIndex((percent, at) => percents.slice(0, at).some((other) => other! >= percent!))
  if (falling !== -1) throw invalid(`/${falling}/ring`, 'must be above the earlier percentages, because it includes their instances')
}

async function planStage (database: Database, puts: RingPuts, requests: WantedStage[], at: number): Promise<Stage> {
  const { source, ...request } = requests[at]!
  const label = ownLabelOf(request)
  const isDerived = source !== undefined && database.clusterVersion >= 4
  const stage: Stage = { ...request, ...isDerived && { source }, rings: [], state: 'pending', bakedMs: 0 }
  checkStage(database, requests, at)
  const percent = percentOf(label)
  // Any writer could create a ring named `5%`, and so avoid the trials that a protection demands.
  const children = source === 'protection' && percent !== undefined ? [] : puts.childrenNamed(label)
  for (const child of children) {
    if (child.ring !== true || !isStageOf(stage, requests, child.path) || (isDerived && puts.changes(child))) continue
    if (await puts.add(child)) stage.rings.push({ id: child.id, name: child.name })
  }
  if (stage.rings.length > 0) return stage
  checkPercent(label, at)
  if (percent !== undefined) {
    assertClusterVersion(database, 4)
    return { ...stage, percent }
  }
  if (isDerived) return withoutRings(stage)
  const [tenant] = puts.byTenant.keys()
  if (tenant === undefined) throw invalid('', 'must have percentages such as 5% for a write that puts no key: a ring cannot test a deletion')
  const plain = children.find((child) => child.ring !== true && puts.byTenant.has(parentOf(child.name)))
  if (plain !== undefined) throw invalid(`/${at}/ring`, `names the tenant ${plain.name}, which was not created with --ring`)
  throw invalid(`/${at}/ring`, `names no ring of a changed tenant. Use a percentage such as 5%, or run \`changewell tenants create ${tenant}/${label} --ring\``)
}

/** Finds the puts of a write that rings can test. */
class RingPuts {
  /** The puts that determine the values after the write, by the name of their tenant. */
  readonly byTenant: Map<string, ProposedChange[]>
  readonly #database: Database
  readonly #content: ProposalContent
  #write: PendingWrite | undefined
  #changed: Set<string> | undefined
  #rings = 0
  #overrides = 0
  #bytes = 0

  constructor (database: Database, content: ProposalContent) {
    this.#database = database
    this.#content = content
    this.byTenant = lastPuts(content)
  }

  changes ({ name }: TenantNode): boolean {
    return (this.#changed ??= new Set(this.#content.changes.map(({ tenant }) => tenant))).has(name)
  }

  /** Returns the children with a name, of the tenants with a put and, since cluster version 4, of their descendants. */
  childrenNamed (segment: string): TenantNode[] {
    const { catalog, clusterVersion } = this.#database
    const changed = [...this.byTenant.keys()].flatMap((name) => catalog.tenantByName(name) ?? [])
    const ids = new Set(changed.map(({ id }) => id))
    const tops = changed.filter(({ path }) => !path.slice(0, -1).some((id) => ids.has(id)))
    const parents = clusterVersion < 4 ? changed : tops.flatMap((top) => catalog.unsortedTenants(top))
    return parents.flatMap(({ children }) => children.get(segment) ?? [])
  }

  /**
   * Counts a ring. Returns false if it gets no put.
   *
   * @throws Problem PROPOSAL_TOO_LARGE
   */
  async add (ring: TenantNode): Promise<boolean> {
    const puts = await this.of(ring)
    const { length } = puts
    for (const { data = '', tags = [] } of puts) this.#bytes += Buffer.byteLength(data + tags.join(''))
    if (this.#bytes > rolloutLimits.overrideBytes) {
      throw new Problem('PROPOSAL_TOO_LARGE', { limit: `${rolloutLimits.overrideBytes / 1024 / 1024} MiB in all its rings together` })
    }
    if (length > 0 && ++this.#rings > rolloutLimits.rings) throw new Problem('PROPOSAL_TOO_LARGE', { limit: `${rolloutLimits.rings} rings` })
    if ((this.#overrides += length) <= rolloutLimits.overrides) return length > 0
    throw new Problem('PROPOSAL_TOO_LARGE', { limit: `${rolloutLimits.overrides} keys in all its rings together` })
  }

  /** Returns the puts of the parent of a ring, and those that the parent inherits. */
  async of (ring: TenantNode): Promise<ProposedChange[]> {
    const { catalog, clusterVersion } = this.#database
    const parent = catalog.tenantById(ring.parent)!
    const own = this.byTenant.get(parent.name) ?? []
    const above = [...this.byTenant].filter(([tenant]) => tenant !== parent.name && isWithin(parent.name, tenant))
    if (clusterVersion < 4 || above.length === 0) return own
    const write = this.#write ??= new PendingWrite(this.#content)
    const differences = await readDifferences(this.#database, [write], parent, true, 2 * proposalLimits.contentBytes)
    const inherited = new Set(differences?.map((each) => keyPathOf({ ...each, tenant: each.from! })))
    return [...own, ...above.flatMap(([, puts]) => puts.filter((put) => inherited.has(keyPathOf(put))))]
  }
}

/** Returns the stages that the author has named, or undefined if they come from protections or default stages. */
export function requestedStagesOf ({ rollout }: ProposalRecord): StageRequest[] | undefined {
  const stages = rollout?.stages ?? []
  if (stages.some(({ source }) => source !== undefined)) return undefined
  return stages.map(({ ring, seconds, check }) => ({ ring, seconds, ...check !== undefined && { check } }))
}

/** Returns true for a change that can alter the values of a reader. */
function canBeTried (change: ProposedChange): boolean {
  const { type, key } = change
  return key !== undefined || type === 'collection-create' || type.endsWith('-delete') || sharingOf(change) !== undefined
}

/** Returns the changes that at least one stage tries. */
export function stagedChanges (content: ProposalContent, stages: readonly Stage[]): Set<ProposedChange> {
  if (stages.some(isTrialStage)) return new Set(content.changes.filter(canBeTried))
  const above = new Set<string>()
  for (const { name } of stages.flatMap(({ rings }) => rings)) {
    for (let tenant = parentOf(name); tenant !== ''; tenant = parentOf(tenant)) above.add(tenant)
  }
  return new Set([...lastPuts(content)].flatMap(([tenant, puts]) => above.has(tenant) ? puts : []))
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
  const puts = new RingPuts(database, content)
  const plan: Overrides = { compare: [], then: [], pinned: [] }
  const slices = new Slices()
  for (const { id, name: tenant } of rings) {
    const created = new Set<string>()
    for (const { tenant: changed, collection = '', key = '', data = '', tags } of await puts.of(database.catalog.existingTenant(String(id)))) {
      if (slices.isOver) await slices.next()
      const ring = database.catalog.tenantById(id)
      if (ring === null) throw new Problem('TENANT_NOT_FOUND', { tenant })
      const isNew = sourcesOf(database.catalog, ring, collection).length === 0 && !created.has(collection)
      const own = ring.collections.get(collection)
      const override = own === undefined ? null : await readValue(database.cache, id, own.id, key)
      const other = database.leases.byId.get(override?.lease ?? '')?.rollout
      if (other !== undefined) throw new Problem('ROLLOUT_CONFLICT', { id: other, tenant: changed, collection, key })
      if (override !== null) {
        plan.pinned.push({ tenant, collection, key })
        continue
      }
      if (isNew) plan.then.push({ type: 'collection-create', tenant, collection })
      created.add(collection)
      plan.compare.push({ tenant, collection, key, revision: 0 })
      plan.then.push({ type: 'put', tenant, collection, key, data: Buffer.from(data), lease, ...tags && changed === parentOf(tenant) && { tags } })
    }
  }
  return plan
}

/** Returns a rollout in which the last write has replaced the stages that have not passed, and is being watched. */
export function finishedRollout (
  database: Database, { isHeld, waitedMs, ...rollout }: Rollout, results?: Results
): Rollout {
  const { clusterVersion, clusterId } = database
  const stages = rollout.stages.map(({ habits, ...stage }): Stage => stage.state === 'passed' ? stage : { ...stage, state: 'skipped' })
  const watchSeconds = watchSecondsOf(stages)
  const watched = clusterVersion >= 4 && { watchSeconds, clusterId: clusterId! }
  return { ...rollout, stages, ...watched, ...clusterVersion >= 6 && results && { results } }
}

/** Returns the puts that determine the values after the write, by the name of their tenant. */
function lastPuts ({ changes }: ProposalContent): Map<string, ProposedChange[]> {
  const last = new Map(changes.map((change) => [keyPathOf(change), change]))
  return groupBy([...last.values()].filter(({ type }) => type === 'put'), ({ tenant }) => tenant)
}

function keyPathOf ({ tenant, collection, key }: Pick<ProposedChange, 'tenant' | 'collection' | 'key'>): string {
  return JSON.stringify([tenant, collection, key])
}

function invalid (member: string, reason: string): Problem {
  return new Problem('INVALID_FIELD', { field: `/stages${member}`, reason })
}
