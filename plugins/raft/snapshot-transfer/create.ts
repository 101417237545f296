import { open, rename, writeFile } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import { firstClusterVersion } from '../../../model/cluster-version.ts'
import { runStorageJob } from '../../../lib/pacing/thread-pool.ts'
import type { Database } from '../../../storage/database/database.ts'
import { createFileImage, newCopyId } from '../../../storage/snapshots/file-image.ts'
import { createImage, type ImageHeader } from '../../../storage/snapshots/image.ts'
import type { Snapshot } from '../core/index.ts'
import { configurationOf } from '../runtime/configuration-row.ts'
import type { ImageDirectory, ImageFile } from './image-directory.ts'

export interface SnapshotCreatorOptions {
  database: Database
  images: ImageDirectory
  onCreated: (event: { index: number, bytes: number, seconds: number }) => void
  onFailure: (error: Error) => void
}

/** An unused snapshot is deleted after this time, because it takes disk space and prevents log compaction. */
const unusedMs = 10 * 60_000

/** A follower that has begun to fetch an earlier snapshot can finish it, unless it pauses for this time. */
const replacedUnusedMs = 60_000

/** Pause after a failure. Raft asks for a snapshot with each heartbeat, and each attempt flushes the database. */
const retryMs = 5000

/** The advice if the database of the leader is damaged. */
export const damageFix = 'Make another voter the leader with `changewell member lead`, then replace the damaged node. ' +
  'Without another voter, restore a backup or run `changewell recover --salvage`'

/** Creates snapshots for lagging followers on demand, and keeps them while they are used. */
export class SnapshotCreator {
  readonly #options: SnapshotCreatorOptions
  /** The latest snapshot is the last. */
  #kept: Array<{ snapshot: Snapshot, file: ImageFile, usedAt: number }> = []
  #creating: Promise<void> | null = null
  /** The index of the snapshot that is being created; 0 until it is known. */
  #creatingIndex = 0
  #retryAt = 0
  #closed = false

  constructor (options: SnapshotCreatorOptions) {
    this.#options = options
  }

  /**
   * Returns the latest snapshot if it has at least this index and the current configuration. Otherwise, starts to
   * create a new snapshot and returns undefined.
   */
  latest (indexMin: number): Snapshot | undefined {
    const latest = this.#kept.at(-1)
    if (latest !== undefined && latest.snapshot.index >= indexMin && this.#hasCurrentConfiguration(latest.snapshot)) {
      latest.usedAt = performance.now()
      return latest.snapshot
    }
    if (performance.now() < this.#retryAt) return undefined
    this.#creating ??= this.#create()
      .catch((error: Error) => this.#fail(error))
      .finally(() => { this.#creating = null })
    return undefined
  }

  /** Returns null if the snapshot no longer exists. Each call marks the snapshot as used. */
  file (index: number, term: number): ImageFile | null {
    const kept = this.#kept.findLast(({ snapshot }) => snapshot.index === index && snapshot.term === term)
    if (kept === undefined) return null
    kept.usedAt = performance.now()
    return kept.file
  }

  /**
   * The Raft log must keep the entries after this index. Otherwise, a follower that installs a snapshot would need
   * another snapshot.
   */
  get keepFrom (): number {
    // Also keep the entries after a snapshot that is still being created, because the creation can take a long time.
    if (this.#creating !== null) return Math.min(this.#creatingIndex, this.#kept[0]?.snapshot.index ?? Infinity)
    this.#deleteUnused()
    return this.#kept[0]?.snapshot.index ?? Infinity
  }

  #deleteUnused (): void {
    const used = this.#kept.filter(({ usedAt }, at) => (
      performance.now() - usedAt <= (at === this.#kept.length - 1 ? unusedMs : replacedUnusedMs)))
    if (used.length === this.#kept.length) return
    this.#kept = used
    void this.#options.images.keepOnly(used.map(({ snapshot }) => snapshot)).catch(() => {})
  }

  async close (): Promise<void> {
    this.#closed = true
    await this.#creating
  }

  /**
   * A new member ignores a snapshot whose configuration does not contain this member. It therefore needs a snapshot
   * with the current configuration.
   */
  #hasCurrentConfiguration ({ configuration }: Snapshot): boolean {
    return isDeepStrictEqual(configuration, configurationOf(this.#options.database.configuration))
  }

  async #create (): Promise<void> {
    const { database, images, onCreated } = this.#options
    const startedAt = performance.now()
    this.#creatingIndex = 0
    // Releases that support only the first cluster version cannot install files.
    const header = await (database.clusterVersion === firstClusterVersion ? this.#writeRows() : this.#copyFiles())
    const id = { index: header.index, term: header.term }
    const file = await images.complete(id)
    this.#kept.push({
      snapshot: { ...id, configuration: configurationOf(header.configuration) }, file, usedAt: performance.now(),
    })
    await images.keepOnly(this.#kept.map(({ snapshot }) => snapshot))
    const bytes = (header.copy?.files ?? []).reduce((sum, listed) => sum + listed.bytes, file.bytes)
    onCreated({ index: id.index, bytes, seconds: (performance.now() - startedAt) / 1000 })
  }

  async #fail (error: Error): Promise<void> {
    const { images, onFailure } = this.#options
    await images.keepOnly(this.#kept.map(({ snapshot }) => snapshot)).catch(() => {})
    this.#retryAt = performance.now() + retryMs
    onFailure(error)
  }

  async #copyFiles (): Promise<ImageHeader> {
    const { database, images } = this.#options
    const copyId = newCopyId()
    // The position of the copy is known only afterwards.
    const directory = images.copyPath(database.applied, copyId)
    const { header, chunks } = await createFileImage(database, directory, copyId)
    await rename(directory, images.copyPath(header, copyId))
    await writeFile(images.partPath(header), chunks, { mode: 0o600 })
    return header
  }

  async #writeRows (): Promise<ImageHeader> {
    const { database, images } = this.#options
    const view = await database.store.view()
    const { header, chunks } = await createImage(view)
    this.#creatingIndex = header.index
    const part = await open(images.partPath(header), 'w', 0o600).catch(async (error: Error) => {
      await view.release()
      throw error
    })
    try {
      for await (const chunk of chunks) {
        if (this.#closed) throw new Error('the node is shutting down')
        // Unlike `write`, this call fails if the disk takes only a part of the chunk.
        await runStorageJob(() => part.appendFile(chunk))
      }
    } finally {
      await part.close()
    }
    return header
  }
}
