/* Emergency writes and undos pass protections and freezes, and end the rollouts that are in their way. */
import { groupBy } from '../../lib/group-by.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { isWithin } from '../../model/names.ts'
import { isRolling, type ProposalRecord } from '../../model/proposal-record.ts'
import type { Operation } from '../../model/types.ts'
import type { Database } from '../../storage/database/database.ts'
import { readProposalContent } from '../../storage/read/proposals.ts'
import { collectionNames } from '../../storage/rows/catalog.ts'
import { sourcesOf } from '../../storage/rows/sources.ts'
import { areRelated, dependsOn } from '../proposals/other-rollouts.ts'

type Place = Required<Pick<Operation, 'tenant' | 'collection' | 'key'>>

/** Returns the ids of the rollouts that a write would make outdated, or whose overrides would hide it. */
export async function overlappingRollouts (database: Database, operations: readonly Operation[]): Promise<number[]> {
  const places = operations.flatMap(({ tenant = '', collection = '', key }): Place[] => (
    key === undefined ? [] : [{ tenant: database.catalog.tenant(tenant)?.name ?? tenant, collection, key }]))
  const tenants = [...new Set(places.map(({ tenant }) => tenant))]
  const byKey = groupBy(places, nameOf)
  const slices = new Slices()

  async function overlaps (record: ProposalRecord): Promise<boolean> {
    const { catalog, leases, store } = database
    const namesOf = collectionNames(catalog)
    const overrides = leases.keysOf(record.rollout!.lease).flatMap((ids) => {
      const names = namesOf(ids)
      return names === null ? [] : { ...names, key: ids.key }
    })
    for (const override of overrides) {
      if (slices.isOver) await slices.next()
      const ring = catalog.tenantByName(override.tenant)
      const sources = ring === null ? [] : sourcesOf(catalog, ring, override.collection)
      const isHidden = ({ tenant }: Place): boolean => (
        sources.some((source) => source.tenant.name === tenant) && record.tenants.some((name) => isWithin(tenant, name)))
      if (byKey.get(nameOf(override))?.some(isHidden)) return true
    }
    for (const change of (await readProposalContent(store, record.id)).changes) {
      if (slices.isOver) await slices.next()
      if (change.key !== undefined && byKey.get(nameOf(change))?.some((own) => dependsOn(database, change, own))) return true
    }
    return false
  }

  const ids: number[] = []
  for (const record of [...database.proposals.active.values()].filter(isRolling)) {
    if (slices.isOver) await slices.next()
    if (areRelated(tenants, record.tenants) && await overlaps(record)) ids.push(record.id)
  }
  return ids
}

function nameOf ({ collection, key }: Pick<Operation, 'collection' | 'key'>): string {
  return `${collection}/${key}`
}
