import { copyBranch, undoInBranch } from '../read/branch.ts'
import { readCatalog } from '../read/catalog.ts'
import { findPastTenant, undoChanges } from '../read/past-catalog.ts'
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
  selection: Selection, tenant: string | undefined, revision: number
): Promise<DumpCatalog> {
  const copied = tenant === undefined ? null : await copyFromMemory(selection, tenant, revision)
  if (copied !== null) return copied
  const { view, newest } = selection
  const catalog = await readCatalog(view)
  const now = revision === newest ? catalog : catalog.copy()
  await undoChanges(view, catalog, { from: revision + 1, until: newest })
  return { catalog, top: findPastTenant(now, catalog, tenant ?? '') ?? undefined }
}

/** Returns null unless the tenant exists now, and the history leads back to its state at the revision. */
async function copyFromMemory (
  { database, newest, descendants }: Selection, tenant: string, revision: number
): Promise<DumpCatalog | null> {
  const node = database?.catalog.tenant(tenant) ?? null
  if (database === undefined || node === null || node.id > revision || database.revision < newest) return null
  // The name must refer to the same tenant in the view.
  if (node.path.some((id) => database.catalog.tenantById(id)!.revision > newest)) return null
  const [branch, until] = [{ path: node.path, descendants }, database.revision]
  const catalog = copyBranch(database.catalog, branch)
  await undoInBranch(database.store, catalog, branch, { from: revision + 1, until })
  const isComplete = revision >= Math.max(database.firstRevision - 1, database.indexedSince ?? until)
  return isComplete ? { catalog, top: catalog.tenantById(node.id)! } : null
}
