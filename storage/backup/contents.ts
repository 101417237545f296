import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openRocksStore } from '../engine/rocksdb.ts'
import type { Store } from '../rows/store.ts'
import { createDump, type Dump } from '../snapshots/dump.ts'
import type { BackupItem } from '../../formats/backup/read.ts'
import { restoreBackup } from './restore.ts'

/** The current data of a backup, restored to a temporary database. */
export class BackupContents {
  readonly #store: Store
  readonly #directory: string

  private constructor (store: Store, directory: string) {
    this.#store = store
    this.#directory = directory
  }

  /** @throws BackupError, StorageOpenError */
  static async open (items: AsyncIterable<BackupItem>): Promise<BackupContents> {
    const directory = await mkdtemp(join(tmpdir(), 'changewell-backup-'))
    const contents = new BackupContents(await openRocksStore(directory), directory)
    try {
      await restoreBackup(contents.#store, items, { hasPast: false })
      return contents
    } catch (error) {
      await contents.close()
      throw error
    }
  }

  /**
   * Returns tenants, collections and values in the format of `GET /snapshot`. Can be called more than once.
   *
   * @param tenant the name or id of a tenant, or undefined for all tenants
   * @throws Problem TENANT_NOT_FOUND
   */
  async dump (tenant?: string): Promise<Dump> {
    return createDump(await this.#store.view(), { tenant })
  }

  async close (): Promise<void> {
    await this.#store.close()
    await rm(this.#directory, { recursive: true })
  }
}
