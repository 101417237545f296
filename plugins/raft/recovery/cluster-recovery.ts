import { rename, rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { Database } from '../../../storage/database/database.ts'
import { makeDirectory, syncDirectory, writeDurably } from '../../../lib/disk/directory.ts'
import { openRocksStore } from '../../../storage/engine/rocksdb.ts'
import type { Store } from '../../../storage/rows/store.ts'
import { firstPosition, newClusterId, restartLeases, startNewCluster, type NewCluster } from '../../../storage/database/new-cluster.ts'
import { takeOver, type TakenOver, type TakeOverOptions } from '../../../storage/database/take-over.ts'
import { metaKeys } from '../../../storage/rows/keys.ts'
import { decodeLostRanges, decodePosition } from '../../../storage/rows/meta.ts'
import { DataDirectoryError, exists, readIfPresent } from '../data-directory.ts'
import { LogReader } from '../log/reader.ts'
import { createRaftState } from '../new-cluster.ts'
import { applyLog } from './apply-log.ts'
import { renumber } from './renumber.ts'
import { assertRecoverable, readSurvivor, type Survivor } from './survivor.ts'

/** The files that belong to the old cluster. A recovery moves these files, and keeps the database and the queue. */
const clusterFiles = ['log', 'node-id', 'joined', 'forming', 'snapshots']

/** This file contains the plan of a recovery until the recovery is complete. */
const markerName = 'recovering'

export type { Survivor } from './survivor.ts'

interface Plan {
  /** The id of the new cluster. */
  clusterId: string
  /** The last entry of the old log that the old cluster has certainly committed. */
  committed: number
  /** The last usable entry of the old log. */
  last: number
}

export interface RecoveredCluster extends NewCluster {
  /** The directory with the log and the node id of the old cluster. */
  oldFiles: string
  taken: TakenOver
}

/**
 * Rejects a data directory whose recovery was interrupted, because its database no longer belongs to the old cluster.
 *
 * @throws DataDirectoryError
 */
export async function assertNotRecovering (dataDir: string): Promise<void> {
  if (!await exists(join(dataDir, markerName))) return
  throw new DataDirectoryError('RECOVERY_INTERRUPTED', `the recovery of ${resolve(dataDir)} was interrupted. To complete it, ` +
    `run: changewell recover --data-dir ${resolve(dataDir)}`)
}

/**
 * Turns the data of a stopped node into a new cluster. If `run` is interrupted, the node does not start, and the next
 * recovery continues.
 *
 * The new cluster keeps all entries of the Raft log, because the lost leader may have acknowledged the last entries.
 * But the old cluster may also have replaced these last entries and used the same revisions for other changes. The
 * changes in the last entries therefore get new revisions.
 */
export class ClusterRecovery {
  /** Null if an earlier recovery was interrupted. */
  readonly survivor: Survivor | null
  readonly #dataDir: string
  readonly #store: Store
  readonly #log: LogReader
  readonly #plan: Plan
  #database: Database

  private constructor (
    dataDir: string, store: Store, database: Database, log: LogReader, plan: Plan, survivor: Survivor | null
  ) {
    this.#dataDir = dataDir
    this.#store = store
    this.#database = database
    this.#log = log
    this.#plan = plan
    this.survivor = survivor
  }

  /**
   * Reads a data directory and locks it until `close`.
   *
   * @throws DataDirectoryError, StorageOpenError, LogError, FormatError
   */
  static async open (dataDir: string): Promise<ClusterRecovery> {
    const marker = await readIfPresent(join(dataDir, markerName))
    if (marker === null) await assertRecoverable(dataDir)
    const store = await openRocksStore(join(dataDir, 'db'))
    try {
      const database = await Database.open(store)
      if (marker !== null) {
        const interrupted = JSON.parse(marker) as Plan
        const moved = join(oldFilesOf(dataDir, interrupted), 'log')
        const log = LogReader.open(await exists(moved) ? moved : join(dataDir, 'log'))
        return new ClusterRecovery(dataDir, store, database, log, interrupted, null)
      }
      const log = LogReader.open(join(dataDir, 'log'))
      const survivor = await readSurvivor(dataDir, database, log)
      const { index: last } = survivor.lastEntry
      const isOnlyVoter = database.configuration?.voters.length === 1
      const committed = isOnlyVoter ? last : Math.max(database.applied.index, Math.min(log.commit, last))
      const plan = { clusterId: newClusterId(), committed, last }
      return new ClusterRecovery(dataDir, store, database, log, plan, survivor)
    } catch (error) {
      await store.close()
      throw error
    }
  }

  /**
   * @param onApplied called with the number of applied log entries
   * @param now milliseconds since 1970
   */
  async run (
    onApplied: (entries: number) => void = () => {}, now = Date.now(), options: TakeOverOptions = {}
  ): Promise<RecoveredCluster> {
    const { clusterId, committed, last } = this.#plan
    const marker = join(this.#dataDir, markerName)
    const oldFiles = oldFilesOf(this.#dataDir, this.#plan)
    await writeDurably(marker, JSON.stringify(this.#plan))
    if (this.#database.clusterId !== clusterId) {
      await this.#moveClusterFiles(oldFiles)
      await applyLog(this.#database, this.#log, this.#database.applied.index + 1, committed, { onApplied })
      await this.#convertDatabase(now)
    }
    const { after: restored, until: revision } = decodeLostRanges(await this.#store.get('meta', metaKeys.lostRanges)).at(-1)!
    const next = committed + 1 + this.#database.applied.index - firstPosition.index
    await applyLog(this.#database, this.#log, next, last, {
      convert: (command) => renumber(command, restored, revision), onApplied,
    })
    await this.#database.flush()
    await restartLeases(this.#store)
    const taken = await takeOver(this.#store, options, now)
    await createRaftState(this.#dataDir, this.#database.applied)
    await rm(marker)
    await syncDirectory(this.#dataDir)
    return { clusterId, restored, revision: this.#database.revision, oldFiles, taken }
  }

  async close (): Promise<void> {
    this.#log.close()
    await this.#store.close()
  }

  async #moveClusterFiles (to: string): Promise<void> {
    await makeDirectory(to)
    for (const name of clusterFiles) {
      const path = join(this.#dataDir, name)
      if (await exists(path)) await rename(path, join(to, name))
    }
    await syncDirectory(to)
    await syncDirectory(this.#dataDir)
  }

  async #convertDatabase (now: number): Promise<void> {
    await this.#database.waitForWrites()
    const [position, lostRanges] = await this.#store.getMany([
      { family: 'meta', key: metaKeys.applied }, { family: 'meta', key: metaKeys.lostRanges },
    ])
    const batch = this.#store.batch()
    startNewCluster(batch, decodePosition(position!), decodeLostRanges(lostRanges!), now, this.#plan.clusterId)
    await batch.write()
    await this.#store.flush()
    this.#database = await Database.open(this.#store)
  }
}

function oldFilesOf (dataDir: string, { clusterId }: Plan): string {
  return join(dataDir, `before-${clusterId}`)
}
