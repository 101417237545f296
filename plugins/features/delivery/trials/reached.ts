import {
  isRolling, type ProposalEvent, type ProposalRecord,
} from '../../../../model/proposal-record.ts'
import type { Trial } from '../../../../model/trial.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { collectionNames } from '../../../../storage/rows/catalog.ts'
import { Guards } from '../../../../storage/rows/guards.ts'
import { scopeOf, type Scope } from '../consumers/inquiries.ts'
import type { Member, Members } from '../consumers/members.ts'
import { groupBy } from '../../../../lib/group-by.ts'
import type { Effect } from './effects.ts'
import { offerRepair } from './repair-trial.ts'
import { TrialView, type TrialFacts, type WriteFacts } from './trial-view.ts'

export interface ViewContext {
  database: Database
  members: (owner: string, scope: Scope) => Promise<Members>
  /** The time of the cluster, in milliseconds since 1970. */
  time: () => number
}

type Readers = Pick<TrialFacts, 'members' | 'oversized'> &
  Pick<WriteFacts, 'staged' | 'unopened' | 'required'>

/** Asks all nodes for the processes whose values a write would change. */
export async function viewOf (
  context: ViewContext, owner: string, effect: Effect,
  rollout: { id: number, trial?: Trial | undefined } = { id: 0 }
): Promise<TrialView> {
  const { database } = context
  const { catalog } = database
  const tenants = effect.tenants.flatMap((name) => catalog.tenantByName(name)?.id ?? [])
  const found = await context.members(owner, {
    tenant: scopeOf(catalog, tenants).tenant,
    includes: (id) => effect.canReach(id),
  })
  // This time must match `found.now`, so it is taken before the reads.
  const time = context.time()

  const record = database.proposals.byId.get(rollout.id)
  const readers = found.members.filter((member) => !isRetired(member))
  const { members, oversized, ...kinds } =
    await sortReaders(database, effect, readers, overridesOf(database, record))
  const pathOf = (id: number): number[] => catalog.tenantById(id)?.path ?? []
  const write: WriteFacts = {
    tenants: effect.tenants,
    protections: await effect.protections(),
    startedAt: found.now - (time - (record?.events.findLast(isStart)?.timestamp ?? time)),
    ...kinds,
  }
  const facts: TrialFacts = { ...found, pathOf, time, members, oversized, write }
  const view = new TrialView(rollout.id, rollout.trial, facts)
  const isFirstAttempt = record === undefined || (isRolling(record) && !record.rollout!.retry)
  if (database.clusterVersion >= 6 && isFirstAttempt) offerRepair(database, view)
  return view
}

/** @param overrides see `overridesOf` */
async function sortReaders (
  { catalog, settings }: Database, effect: Effect, readers: Member[],
  overrides: Map<number, Set<string>>
): Promise<Readers> {
  const members: Member[] = []
  const staged: Member[] = []
  const oversized = new Set<Member>()
  const unopened = new Set<Member>()
  const required = new Set<Member>()
  for (const group of groupBy(readers, readerKeyOf).values()) {
    const { tenantId, inherit } = group[0]!
    const reader = catalog.tenantById(tenantId)
    if (reader === null) continue
    const reach = await effect.reachOf(reader, inherit, group.some((each) => each.keepsSealed))
    const sources = inherit ? reader.path : [tenantId]
    const overridden = new Set(sources.flatMap((id) => [...overrides.get(id) ?? []]))
    const getsSealed = (name: string): boolean => (
      reach?.sealed.has(name) === true || (overridden.has(name) && effect.sealed.has(name)))
    const protection = Guards.of(settings)?.protections.nearest(catalog, reader)
    const needTrial = new Set([...reach?.collections ?? [], ...overridden]
      .filter((name) => protection?.requireTrial && !protection.exempt.includes(name)))
    for (const member of group) {
      if (readsAny(member, needTrial)) required.add(member)
      if (reach === null) oversized.add(member)
      if (member.keepsSealed?.some(getsSealed)) unopened.add(member)
      // Differences that were too large to read can be in any collection.
      if (reach === null || readsAny(member, reach.collections)) members.push(member)
      else if (readsAny(member, overridden)) staged.push(member)
    }
  }
  return { members, oversized, staged, unopened, required }
}

/** Returns the names of the collections with overrides of a rollout, by the id of their ring. */
function overridesOf (
  { catalog, leases }: Database, record: ProposalRecord | undefined
): Map<number, Set<string>> {
  const namesOf = collectionNames(catalog)
  const overrides = new Map<number, Set<string>>()
  for (const ids of leases.keysOf(record?.rollout?.lease ?? '')) {
    const names = namesOf(ids)
    if (names === null) continue
    const known = overrides.get(ids.tenant) ?? new Set<string>()
    overrides.set(ids.tenant, known.add(names.collection))
  }
  return overrides
}

/** Only the jobs of a controller have a readiness. Their goodbye says that the reader is gone. */
function isRetired ({ isJob, probe, end }: Member): boolean {
  return isJob === true && probe !== undefined && end?.by === 'request'
}

function isStart ({ type }: ProposalEvent): boolean {
  return type === 'started' || type === 'approved'
}

/** Members with the same key get the same differences, so one read serves them all. */
function readerKeyOf ({ tenantId, inherit }: Member): number {
  return inherit ? tenantId : -tenantId
}

function readsAny ({ collections }: Member, changed: ReadonlySet<string>): boolean {
  // A member without a list of collections reads the whole tenant.
  if (collections === undefined) return changed.size > 0
  return collections.some((name) => changed.has(name))
}
