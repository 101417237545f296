import { readViewHistory, rewind } from '../read/branch.ts'
import { findPastTenant } from '../read/past-catalog.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'
import type { Catalog, TenantNode } from '../rows/catalog.ts'
import type { View } from '../rows/store.ts'

interface Selection {
  view: View
  /** The revision of the view. */
  newest: number
  /** The database of the view, whose catalog can be newer. */
  database: ReadableDatabase | undefined
  /** False if the descendants of the tenant are not needed. */
  descendants: boolean
}

interface DumpCatalog {
  /** Contains at least the branch of `top`. */
  catalog: Catalog
  /** Undefined if no tenant was selected, or if it did not exist. */
  top: TenantNode | undefined
}

/**
 * Returns the tenants and collections for a dump at a revision.
 *
 * @param tenant name or id; undefined for all tenants
 */
export async function readDumpCatalog (
  { view, newest, database, descendants }: Selection, tenant: string | undefined, revision: number
): Promise<DumpCatalog> {
  const branches = tenant === undefined ? null : { references: [tenant], descendants }
  const history = await readViewHistory(view, database, branches, revision + 1)
  const catalog = await history.readCatalog()
  const now = revision === newest ? catalog : catalog.copy()
  for await (const steps of history.steps) rewind(catalog, steps)
  return { catalog, top: findPastTenant(now, catalog, tenant ?? '') ?? undefined }
}
