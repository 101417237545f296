/*
 * Emergency writes and undos pass protections and freezes, and end the rollouts that are in their
 * way.
 */
import type { FastifyRequest } from 'fastify'
import { groupBy } from '../../../../lib/group-by.ts'
import { Slices } from '../../../../lib/pacing/slices.ts'
import { areRelated, isWithin } from '../../../../model/names.ts'
import { isRolling, type ProposalRecord } from '../../../../model/proposal-record.ts'
import type { Operation, WriteDraft } from '../../../../model/types.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import { collectionNames, type Catalog } from '../../../../storage/rows/catalog.ts'
import { isSourceOf } from '../../../../storage/rows/sources.ts'
import { dependsOn } from '../proposals/related.ts'

/** A key with its collection and the name of its tenant. */
type KeyPath = Required<Pick<Operation, 'tenant' | 'collection' | 'key'>>

/** Adds to a repair the rollouts that it would make outdated, or whose overrides would hide it. */
export async function addAborts (request: FastifyRequest, draft: WriteDraft): Promise<void> {
  const { database, responses } = request.server
  const repaired = keysOf(draft.then, database.catalog)
  const tenants = [...new Set(repaired.map(({ tenant }) => tenant))]
  const related = [...database.proposals.active.values()]
    .filter((record) => isRolling(record) && areRelated(tenants, record.tenants))
  if (related.length === 0) return
  const findAborts = (): Promise<number[]> => overlapping(database, related, repaired)
  draft.repair!.aborts = await responses.resumeTurn(request, findAborts)
}

function keysOf (operations: readonly Operation[], catalog: Catalog): KeyPath[] {
  return operations.flatMap(({ tenant = '', collection = '', key }) => {
    if (key === undefined) return []
    return { tenant: catalog.tenant(tenant)?.name ?? tenant, collection, key }
  })
}

/** Returns the ids of the rollouts that are in the way of the repaired keys. */
async function overlapping (
  database: Database, rollouts: ProposalRecord[], repaired: KeyPath[]
): Promise<number[]> {
  const byName = groupBy(repaired, nameOf)
  const slices = new Slices()

  async function overlaps (record: ProposalRecord): Promise<boolean> {
    const { catalog, store } = database
    for (const override of overridesOf(database, record)) {
      if (slices.isOver) await slices.next()
      const sameName = byName.get(nameOf(override))
      if (sameName?.some((path) => hides(catalog, record, override, path))) return true
    }
    const { changes } = await readProposalContent(store, record.id)
    for (const change of changes) {
      if (slices.isOver) await slices.next()
      if (change.key === undefined) continue
      const sameName = byName.get(nameOf(change))
      if (sameName?.some((path) => dependsOn(database, change, path))) return true
    }
    return false
  }

  const ids: number[] = []
  for (const record of rollouts) {
    if (await overlaps(record)) ids.push(record.id)
  }
  return ids
}

/** Returns the keys that the stages of a rollout have written to its rings. */
function overridesOf ({ catalog, leases }: Database, record: ProposalRecord): KeyPath[] {
  const namesOf = collectionNames(catalog)
  return leases.keysOf(record.rollout!.lease).flatMap((ids) => {
    const names = namesOf(ids)
    return names === null ? [] : { ...names, key: ids.key }
  })
}

/** Returns true if the ring would get the repaired value without the override. */
function hides (
  catalog: Catalog, record: ProposalRecord, override: KeyPath, repaired: KeyPath
): boolean {
  if (!isWithin(override.tenant, repaired.tenant)) return false
  const tenant = catalog.tenantByName(repaired.tenant)
  if (tenant === null) return false
  const isInRollout = record.tenants.some((name) => isWithin(repaired.tenant, name))
  if (!isInRollout) return false
  const ring = catalog.tenantByName(override.tenant)
  const collection = tenant.collections.get(repaired.collection) ?? { tenant: tenant.id }
  return isSourceOf(catalog, ring, collection)
}

function nameOf ({ collection, key }: Pick<Operation, 'collection' | 'key'>): string {
  return `${collection}/${key}`
}
