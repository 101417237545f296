/* Emergency writes and undos pass protections and freezes, and end the rollouts that are in their way. */
import type { FastifyRequest } from 'fastify'
import { groupBy } from '../../lib/group-by.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { isWithin } from '../../model/names.ts'
import { isRolling, type ProposalRecord } from '../../model/proposal-record.ts'
import type { Operation, WriteDraft } from '../../model/types.ts'
import type { Database } from '../../storage/database/database.ts'
import { readProposalContent } from '../../storage/read/proposals.ts'
import { collectionNames } from '../../storage/rows/catalog.ts'
import { isSourceOf } from '../../storage/rows/sources.ts'
import { areRelated, dependsOn } from './related.ts'

type Place = Required<Pick<Operation, 'tenant' | 'collection' | 'key'>>

/** Adds to a repair the rollouts that it would make outdated, or whose overrides would hide it. */
export async function addAborts (request: FastifyRequest, { then, repair }: WriteDraft): Promise<void> {
  const { database, responses } = request.server
  const places = then.flatMap(({ tenant = '', collection = '', key }): Place[] => (
    key === undefined ? [] : [{ tenant: database.catalog.tenant(tenant)?.name ?? tenant, collection, key }]))
  const tenants = [...new Set(places.map(({ tenant }) => tenant))]
  const related = [...database.proposals.active.values()]
    .filter((record) => isRolling(record) && areRelated(tenants, record.tenants))
  if (related.length === 0) return
  repair!.aborts = await responses.resumeTurn(request, () => overlapping(database, related, places))
}

async function overlapping (database: Database, rollouts: ProposalRecord[], places: Place[]): Promise<number[]> {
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
      const isHidden = ({ tenant, collection }: Place): boolean => {
        const node = isWithin(override.tenant, tenant) ? catalog.tenantByName(tenant) : null
        if (node === null || !record.tenants.some((name) => isWithin(tenant, name))) return false
        return isSourceOf(catalog, ring, node.collections.get(collection) ?? { tenant: node.id })
      }
      if (byKey.get(nameOf(override))?.some(isHidden)) return true
    }
    for (const change of (await readProposalContent(store, record.id)).changes) {
      if (slices.isOver) await slices.next()
      const own = change.key === undefined ? undefined : byKey.get(nameOf(change))
      if (own?.some((place) => dependsOn(database, change, place))) return true
    }
    return false
  }

  const ids: number[] = []
  for (const record of rollouts) if (await overlaps(record)) ids.push(record.id)
  return ids
}

function nameOf ({ collection, key }: Pick<Operation, 'collection' | 'key'>): string {
  return `${collection}/${key}`
}
