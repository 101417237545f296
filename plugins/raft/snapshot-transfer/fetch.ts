import { createReadStream } from 'node:fs'
import { open, readFile, rename, rm, stat } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { dirname, join } from 'node:path'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { runBackgroundJob, runStorageJob } from '../../../lib/pacing/thread-pool.ts'
import type { Database } from '../../../storage/database/database.ts'
import { makeDirectory, nullIfMissing, syncDirectory, writeDurably } from '../../../lib/disk/directory.ts'
import { installFiles, trailerBytes, verifyFiles, verifyTrailer } from '../../../storage/snapshots/file-image.ts'
import { ImageError, installImage, readImage, type DatabaseCopy, type ImageHeader } from '../../../storage/snapshots/image.ts'
import type { EntryId, InstallSnapshot, NodeId, Snapshot } from '../core/index.ts'
import type { WriteAheadLog } from '../log/index.ts'
import { imageName, type ImageDirectory, type ImageFile } from './image-directory.ts'

export interface SnapshotFetcherOptions {
  database: Database
  log: WriteAheadLog
  images: ImageDirectory
  /** This file exists while a snapshot is being installed. */
  markerPath: string
  /** Requests an image, or a file that it lists, from a peer. The response starts at byte `offset`. */
  request: (from: NodeId, path: string, offset: number, signal: AbortSignal) => Promise<IncomingMessage>
  onProgress: (event: SnapshotProgress) => void
}

export interface SnapshotProgress {
  /** Absent during the installation, which can follow a restart. */
  from?: NodeId
  index: number
  bytes: number
  totalBytes: number | null
  state: 'fetching' | 'interrupted' | 'fetched' | 'installing' | 'installed'
  error?: Error
}

/** The download of one snapshot. */
interface Transfer {
  from: NodeId
  snapshot: Snapshot
  signal: AbortSignal
  /** Size of the complete files. */
  doneBytes: number
  /** Size of all files that the image lists. Null while the image itself is fetched. */
  totalBytes: number | null
  reportedAt: number
}

/** Delay before an interrupted transfer resumes. */
const retryMs = 500
/** The transfer fails after this many attempts in a row without new bytes. */
const attemptsMax = 10
/**
 * Received bytes are written and synced in pieces of this size. The sync of a whole file would delay the syncs of each
 * Raft log on the same disk.
 */
const writeBytes = 1024 * 1024
/** Interval of progress events. */
const progressMs = 2000
/** A download leaves this much disk space for the verification, the installation and the votes of this node. */
const reserveBytes = 8 * 1024 * 1024
/** Interval between searches for snapshots that the log has made unnecessary. */
const cleanUpMs = 10_000

/** Fetches snapshots from the leader and installs them. An image is installed only when it is complete and verified. */
export class SnapshotFetcher {
  readonly #options: SnapshotFetcherOptions
  #current: { message: InstallSnapshot, abort: AbortController } | null = null
  /** Complete snapshots that the Raft core can still install. */
  #complete: EntryId[] = []
  /** Resolves when the latest transfer has ended. */
  #fetching: Promise<void> = Promise.resolve()
  /** Stays true after a failed installation, because the next start needs the image. */
  #isInstalling = false
  #cleanUpTimer: NodeJS.Timeout | undefined
  #closed = false

  constructor (options: SnapshotFetcherOptions) {
    this.#options = options
  }

  /**
   * Fetches the snapshot that the message announces. When the image is complete and verified, resolves to the newest
   * message for this snapshot. Resolves to null if another snapshot replaces this one, or if this snapshot is already
   * being fetched from the same sender.
   *
   * @throws if the sender no longer has the snapshot or cannot be reached
   */
  async receive (message: InstallSnapshot): Promise<InstallSnapshot | null> {
    // The snapshot is already installed, but the sender does not know that. The Raft core responds to the message.
    if (this.#options.database.applied.index >= message.snapshot.index) return message
    const current = this.#current
    if (current !== null && isSameOffer(current.message, message)) {
      // The messages can have different terms. Keep the message with the highest term.
      if (message.term >= current.message.term) current.message = message
      return null
    }
    if (current !== null && message.term < current.message.term) return null
    current?.abort.abort()
    const transfer = { message, abort: new AbortController() }
    this.#current = transfer
    try {
      const { from, snapshot } = message
      const { signal } = transfer.abort
      // An aborted transfer could otherwise complete an image whose files this transfer deletes.
      const fetching = this.#fetching.then(() => (
        this.#fetch({ from, snapshot, signal, doneBytes: 0, totalBytes: null, reportedAt: 0 })))
      this.#fetching = fetching.catch(() => {})
      await fetching
      return this.#current === transfer ? transfer.message : null
    } catch (error) {
      if (transfer.abort.signal.aborted) return null
      throw error
    } finally {
      if (this.#current === transfer) this.#current = null
    }
  }

  /** Replaces the database and the log with the snapshot. After a crash, `recover` completes the installation. */
  async install (snapshot: Snapshot): Promise<void> {
    const { images, markerPath } = this.#options
    const file = await images.find(snapshot)
    if (file === null) throw new Error(`the image of snapshot ${imageName(snapshot)} is missing`)
    this.#isInstalling = true
    await writeDurably(markerPath, JSON.stringify({ index: snapshot.index, term: snapshot.term }))
    await this.#install(file)
  }

  /**
   * Completes an installation that a crash interrupted, and starts to delete unnecessary snapshots. Call this before
   * using the database or the log.
   */
  async recover (): Promise<void> {
    const { images, markerPath } = this.#options
    const marker = await readFile(markerPath, 'utf8').catch(nullIfMissing)
    if (marker !== null) {
      const id = JSON.parse(marker) as EntryId
      const file = await images.find(id)
      if (file === null) throw new Error(`the image of the partially installed snapshot ${imageName(id)} is missing`)
      await this.#install(file)
    }
    await this.#cleanUp()
    this.#cleanUpTimer = setInterval(() => { void this.#cleanUp() }, cleanUpMs).unref()
  }

  close (): void {
    this.#closed = true
    this.#current?.abort.abort()
    clearInterval(this.#cleanUpTimer)
  }

  /**
   * Deletes the snapshots that the database has reached. A download stays incomplete or unused if a new leader sends
   * log entries instead. After a failure, the next call deletes the rest.
   */
  async #cleanUp (): Promise<void> {
    if (this.#isInstalling) return
    const { database, images } = this.#options
    const { index } = database.applied
    this.#complete = this.#complete.filter((id) => id.index > index)
    await images.discardUntil(index, this.#current?.message.snapshot ?? null).catch(() => {})
  }

  async #install (file: ImageFile): Promise<void> {
    const { database, log, images, markerPath, onProgress } = this.#options
    const { index, term } = file
    const copy = await listedCopy(images.read(file))
    const bytes = copy === undefined ? file.bytes : bytesOf(copy)
    onProgress({ index, bytes, totalBytes: bytes, state: 'installing' })
    const { applied, isIncomplete } = database
    if (isIncomplete || applied.index !== index || applied.term !== term) {
      if (copy === undefined) await installImage(database, images.read(file))
      else await installFiles(database, images.copyPath(file, copy.id))
    }
    if (log.termOf(index) !== term || log.lastIndex < index) await log.reset(index, term)
    await rm(markerPath, { force: true })
    await syncDirectory(dirname(markerPath))
    this.#isInstalling = false
    await this.#cleanUp()
    onProgress({ index, bytes, totalBytes: bytes, state: 'installed' })
  }

  async #fetch (transfer: Transfer): Promise<void> {
    const { images } = this.#options
    const { snapshot, signal } = transfer
    signal.throwIfAborted()
    await images.keepOnly([snapshot, ...this.#complete])
    if (await images.find(snapshot) === null) await this.#fetchImage(transfer)
    this.#complete.push({ index: snapshot.index, term: snapshot.term })
  }

  async #fetchImage (transfer: Transfer): Promise<void> {
    const { images, onProgress } = this.#options
    const { from, snapshot } = transfer
    try {
      const path = images.partPath(snapshot)
      await this.#download(transfer, `/snapshots/${imageName(snapshot)}`, path)
      const header = await this.#removeIfInvalid(path, verifyImage(path))
      if (header.copy !== undefined) await this.#fetchFiles(transfer, header, header.copy)
    } catch (error) {
      // Another copy at the same position has other files, so the download cannot continue.
      if (error instanceof SnapshotGoneError) await images.discard(snapshot)
      throw error
    }
    const file = await images.complete(snapshot)
    const bytes = transfer.totalBytes ?? file.bytes
    onProgress({ from, index: snapshot.index, bytes, totalBytes: bytes, state: 'fetched' })
  }

  async #fetchFiles (transfer: Transfer, header: ImageHeader, copy: DatabaseCopy): Promise<void> {
    const { images } = this.#options
    const { snapshot, signal } = transfer
    const directory = images.copyPath(snapshot, copy.id)
    await makeDirectory(directory)
    transfer.totalBytes = bytesOf(copy)
    transfer.reportedAt = 0
    // A file is verified and synced while the next one is downloaded.
    let completing = Promise.resolve()
    try {
      for (const { name, bytes } of copy.files) {
        const path = join(directory, name)
        if (await sizeOf(path) === null) {
          await this.#download(transfer, `/snapshots/${imageName(snapshot)}/${copy.id}/${name}`, `${path}.part`)
          await completing
          completing = this.#completeFile(path, bytes)
          completing.catch(() => {})
        }
        transfer.doneBytes += bytes + trailerBytes
      }
    } finally {
      await completing
    }
    await syncDirectory(directory)
    const scratch = await images.makeScratch(snapshot)
    await this.#removeIfInvalid(directory, verifyFiles(directory, header, scratch, signal))
      .finally(() => images.remove(scratch))
  }

  /** Verifies a downloaded file, removes its trailer, and gives it its final name. */
  async #completeFile (path: string, bytes: number): Promise<void> {
    const part = `${path}.part`
    await this.#removeIfInvalid(part, verifyTrailer(part, bytes))
    const file = await open(part, 'r+')
    await runBackgroundJob(() => file.truncate(bytes).then(() => file.sync())).finally(() => file.close())
    await rename(part, path)
  }

  async #removeIfInvalid<Result> (path: string, verification: Promise<Result>): Promise<Result> {
    try {
      return await verification
    } catch (error) {
      if (error instanceof ImageError) await this.#options.images.remove(path)
      throw error
    }
  }

  /** Appends the rest of a download to an incomplete file. Resumes after interruptions. */
  async #download (transfer: Transfer, url: string, path: string): Promise<void> {
    const { from, snapshot: { index }, signal, doneBytes } = transfer
    for (let attempts = 0; ;) {
      const offset = await sizeOf(path) ?? 0
      try {
        return await this.#downloadFrom(offset, transfer, url, path)
      } catch (error) {
        signal.throwIfAborted()
        const bytes = await sizeOf(path) ?? 0
        this.#options.onProgress({
          from, index, bytes: doneBytes + bytes, totalBytes: null, state: 'interrupted', error: error as Error,
        })
        attempts = bytes > offset ? 0 : attempts + 1
        if (error instanceof SnapshotGoneError || this.#closed || attempts >= attemptsMax) throw error
        await sleep(retryMs, undefined, { signal })
      }
    }
  }

  async #downloadFrom (offset: number, transfer: Transfer, url: string, path: string): Promise<void> {
    const { images, onProgress, request } = this.#options
    const { from, snapshot, signal, doneBytes } = transfer
    const freeBytes = await images.freeBytes()
    const response = await request(from, url, offset, signal)
    const fileBytes = Number(response.headers['changewell-snapshot-bytes'])
    if (response.statusCode === 404) throw new SnapshotGoneError(imageName(snapshot))
    if (response.statusCode !== 200 || !(fileBytes > 0)) {
      throw new Error(`unexpected response with status ${response.statusCode} to a snapshot request`)
    }
    const totalBytes = transfer.totalBytes ?? fileBytes
    const neededBytes = totalBytes - doneBytes - offset + reserveBytes
    if (freeBytes < neededBytes) {
      // The node could not even start on a full disk.
      response.destroy()
      throw new Error(`not enough disk space for the snapshot: ${neededBytes} bytes are needed, and ${freeBytes} are ` +
        'free. Enlarge the volume, or delete other files.')
    }
    const part = await open(path, 'a', 0o600)
    let bytes = offset
    let writtenBytes = offset
    const unwritten: Buffer[] = []
    // A piece is written while the next one is received.
    let writing = Promise.resolve()
    const write = async (): Promise<void> => {
      await writing
      writtenBytes = bytes
      const chunks = unwritten.splice(0)
      if (chunks.length === 0) return
      writing = runStorageJob(() => part.writev(chunks).then(() => part.datasync()))
      writing.catch(() => {})
    }
    try {
      for await (const chunk of response as AsyncIterable<Buffer>) {
        unwritten.push(chunk)
        bytes += chunk.length
        if (bytes - writtenBytes >= writeBytes) await write()
        if (performance.now() - transfer.reportedAt < progressMs) continue
        transfer.reportedAt = performance.now()
        onProgress({ from, index: snapshot.index, bytes: doneBytes + bytes, totalBytes, state: 'fetching' })
      }
    } finally {
      await write().then(() => writing).finally(() => part.close())
    }
    if (bytes < fileBytes) throw new Error(`snapshot transfer interrupted after ${bytes} of ${fileBytes} bytes`)
  }
}

/**
 * Two leaders can have a snapshot at the same position. A leader waits until it gets a report about its own offer, and
 * the earlier leader may be gone.
 */
function isSameOffer (a: InstallSnapshot, b: InstallSnapshot): boolean {
  return a.from === b.from && imageName(a.snapshot) === imageName(b.snapshot)
}

/** Reading an image to its end verifies the checksums. */
async function verifyImage (path: string): Promise<ImageHeader> {
  const { header, rows } = await readImage(createReadStream(path))
  for await (const batch of rows) void batch
  return header
}

/** Returns undefined for an image that contains rows. */
async function listedCopy (image: Readable): Promise<DatabaseCopy | undefined> {
  return (await readImage(image).finally(() => image.destroy())).header.copy
}

/** Returns the size of the downloads. */
function bytesOf ({ files }: DatabaseCopy): number {
  return files.reduce((sum, { bytes }) => sum + bytes + trailerBytes, 0)
}

/** Returns null if the file does not exist. */
function sizeOf (path: string): Promise<number | null> {
  return stat(path).then(({ size }) => size, () => null)
}

/** Thrown if the sender has a newer snapshot, or is no longer the leader. */
export class SnapshotGoneError extends Error {
  constructor (name: string) {
    super(`the sender no longer has snapshot ${name}`)
    this.name = 'SnapshotGoneError'
  }
}
