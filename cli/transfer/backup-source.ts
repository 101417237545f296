import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { findLastPartOf } from '../../formats/backup/file.ts'
import { BackupError } from '../../formats/backup/members.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { readCatalog } from '../../storage/read/catalog.ts'
import { isSourceOf } from '../../storage/rows/sources.ts'
import type { Store } from '../../storage/rows/store.ts'
import { createDump } from '../../storage/snapshots/dump.ts'
import { completeBytes, counted } from './backup-input.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { explainPathFailure } from '../failures/path-failure.ts'
import { withProgress } from '../terminal/progress.ts'
import type { Source } from '../api/item.ts'
import { warnOfOmittedInheritance } from '../api/omitted-inheritance.ts'
import { loadableItems } from './loadable-items.ts'
import { readDump } from '../api/read-dump.ts'
import { useTempDirectory } from './temp-directory.ts'

export interface BackupTenant {
  /** Name or id in the backup. */
  tenant: string
  /** New name. By default, the tenant keeps its name. */
  as?: string | undefined
}

/**
 * Restores a backup to a temporary database, and passes its current values to a function.
 *
 * @param name the file, for errors
 * @param selected selects one tenant and its child tenants. Null selects all tenants.
 * @throws ExplainedError if the backup is unusable or does not have the tenant; the errors of `use`
 */
export async function useBackup (
  file: FileHandle, name: string, selected: BackupTenant | null, use: (source: Source) => Promise<unknown>
): Promise<void> {
  const bytes = completeBytes(name, await findLastPartOf(file))
  await useTempDirectory(async (directory) => {
    function explain (error: unknown): never {
      throw explainPathFailure(error, error instanceof BackupError ? name : directory)
    }
    const store = await openRocksStore(join(directory, 'db')).catch(explain)
    try {
      const only = await unpack(file, bytes, store).catch(explain)
      if (selected !== null) await checkTenant(store, selected.tenant, only)
      await use(() => loadableItems(selected === null ? allValues(store) : valuesOf(store, selected)))
    } finally {
      await store.close()
    }
  })
}

/** Returns the name of the tenant if the backup is of one tenant. */
async function unpack (file: FileHandle, total: number, store: Store): Promise<string | undefined> {
  const chunks = file.createReadStream({ start: 0, end: total - 1, autoClose: false })
  const { tenant } = await withProgress({ label: 'unpacking', unit: 'bytes', total }, (update) => (
    restoreBackup(store, readBackup(counted(chunks, update)), { hasPast: false })))
  return tenant?.name
}

/**
 * Warns if the ancestors of the tenant have values or schemas for it.
 *
 * @param only the tenant of a partial backup, which contains the ancestors of this tenant without their data
 */
async function checkTenant (store: Store, reference: string, only: string | undefined): Promise<void> {
  const catalog = await readCatalog(store)
  const tenant = catalog.tenant(reference)
  if (tenant === null) throw new ExplainedError(`the backup has no tenant ${reference}. Check the name.`)
  if (only?.startsWith(`${tenant.name}/`) === true) {
    throw new ExplainedError(`the backup contains only the tenant ${only}. Select this tenant, or use a backup of ${tenant.name}.`)
  }
  const ofAncestors = tenant.path.slice(0, -1).flatMap((id) => [...catalog.tenantById(id)!.collections.values()])
  const inherits = ofAncestors.some((row) => isSourceOf(catalog, tenant, row) || row.schemas !== undefined)
  if (inherits || only?.includes('/') === true) warnOfOmittedInheritance('the restored data', tenant.name)
}

async function * allValues (store: Store): ReturnType<Source> {
  const { chunks } = await createDump(await store.view())
  yield * readDump(chunks, 'the backup')
}

async function * valuesOf (store: Store, { tenant, as }: BackupTenant): ReturnType<Source> {
  const { chunks } = await createDump(await store.view(), { tenant })
  let name: string | undefined
  for await (const item of readDump(chunks, 'the backup')) {
    // The first item is the tenant itself.
    name ??= item.tenant
    yield { ...item, tenant: (as ?? name) + item.tenant.slice(name.length) }
  }
}
