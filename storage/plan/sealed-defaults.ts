import { Slices } from '../../lib/pacing/slices.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { readNewestEffectiveValue, type CachedDatabase } from '../read/inheritance.ts'
import { sourcesOf } from '../rows/sources.ts'
import { bytesMax, type PlannedOperation } from './planned-changes.ts'

/**
 * Adds to each new override the sealed default that it would hide. A restored override can be the plain text of this
 * default, so a plan must not print it.
 */
export async function addSealedDefaults (database: CachedDatabase, changes: PlannedOperation[]): Promise<void> {
  const slices = new Slices()
  let bytes = 0
  for (const change of changes) {
    const { type, tenant: name = '', collection = '', key, before, inherited } = change
    if (type !== 'put' || key === undefined || before !== undefined || inherited !== undefined) continue
    if (slices.isOver) await slices.next()
    const tenant = database.catalog.tenantByName(name)
    const sources = tenant === null ? [] : sourcesOf(database.catalog, tenant, collection)
    const above = sources.filter((source) => source.tenant !== tenant)
    const value = above.length === 0 ? null : await readNewestEffectiveValue(database, above, key)
    if (value === null || !isSealed(value.data)) continue
    bytes += value.data.length
    if (bytes > bytesMax) return
    change.inherited = { from: value.from, data: value.data }
  }
}
