import { createReadStream } from 'node:fs'
import { mkdtemp, open, readdir, rename, rm, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { runBackgroundJob } from '../../../lib/pacing/thread-pool.ts'
import { makeDirectory, syncDirectory } from '../../../lib/disk/directory.ts'
import { isDatabaseFile } from '../../../storage/engine/database-files.ts'
import { readWithTrailer, trailerBytes } from '../../../storage/snapshots/file-image.ts'
import type { EntryId } from '../core/index.ts'

/** A complete database image with the last entry that it contains. */
export interface ImageFile extends EntryId {
  path: string
  bytes: number
}

/** Identifies an image in file names and in requests between nodes. */
export function imageName ({ index, term }: EntryId): string {
  return `${index}-${term}`
}

/** Returns null for an invalid name. */
export function parseImageName (name: string): EntryId | null {
  const match = /^(\d{1,16})-(\d{1,16})$/.exec(name)
  return match === null ? null : { index: Number(match[1]), term: Number(match[2]) }
}

/** The bytes of an image, or of a file that it lists. */
export interface Download {
  bytes: number
  /** A chunk is valid only until the next one is requested. */
  read: (offset: number) => AsyncIterable<Buffer>
}

/**
 * A directory with complete images (`.image`) and incomplete ones (`.part`). The files that an image lists are in a
 * subdirectory, whose extension is the id of the copy.
 */
export class ImageDirectory {
  readonly #path: string

  private constructor (path: string) {
    this.#path = path
  }

  static async open (path: string): Promise<ImageDirectory> {
    await makeDirectory(path)
    return new ImageDirectory(path)
  }

  partPath (id: EntryId): string {
    return join(this.#path, `${imageName(id)}.part`)
  }

  copyPath (id: EntryId, copyId: string): string {
    return join(this.#path, `${imageName(id)}.${copyId}`)
  }

  /** Creates an empty directory, which is deleted with the image. */
  makeScratch (id: EntryId): Promise<string> {
    return mkdtemp(join(this.#path, `${imageName(id)}.scratch-`))
  }

  /** Returns an image, or a file that it lists. Returns null if the copy or the file does not exist. */
  async findDownload (image: ImageFile, copyId?: string, name = ''): Promise<Download | null> {
    if (copyId === undefined) return { bytes: image.bytes, read: (offset) => this.read(image, offset) }
    if (!/^[0-9a-f]{16}$/.test(copyId) || !isDatabaseFile(name)) return null
    const path = join(this.copyPath(image, copyId), name)
    const stats = await stat(path).catch(() => null)
    return stats === null ? null : { bytes: stats.size + trailerBytes, read: (offset) => readWithTrailer(path, offset) }
  }

  async find (id: EntryId): Promise<ImageFile | null> {
    const path = this.#imagePath(id)
    const stats = await stat(path).catch(() => null)
    return stats === null ? null : { ...id, path, bytes: stats.size }
  }

  /** Syncs an image and marks it as complete. */
  async complete (id: EntryId): Promise<ImageFile> {
    const part = this.partPath(id)
    const file = await open(part, 'r+')
    await runBackgroundJob(() => file.sync())
    await file.close()
    await rename(part, this.#imagePath(id))
    await syncDirectory(this.#path)
    return (await this.find(id))!
  }

  read ({ path }: ImageFile, offset = 0): Readable {
    return createReadStream(path, { start: offset, highWaterMark: 256 * 1024 })
  }

  /** Deletes all other images, complete or not. */
  keepOnly (ids: readonly EntryId[]): Promise<void> {
    const names = ids.map(imageName)
    return this.#removeImages((name) => !names.includes(name))
  }

  /** Deletes the images up to a log index, complete or not, except for one. */
  discardUntil (index: number, except: EntryId | null): Promise<void> {
    const kept = except === null ? null : imageName(except)
    return this.#removeImages((name) => name !== kept && parseImageName(name)!.index <= index)
  }

  /** Returns Infinity on systems that cannot report free space. */
  freeBytes (): Promise<number> {
    return statfs(this.#path).then(({ bavail, bsize }) => bavail * bsize, () => Infinity)
  }

  /** Deletes an image with its files, complete or not. */
  discard (id: EntryId): Promise<void> {
    return this.#removeImages((name) => name === imageName(id))
  }

  /** Deletes a file or directory if it exists. Deleting a large file can take seconds. */
  async remove (path: string): Promise<void> {
    // A recursive `rm` would delete all files at once, and occupy all threads.
    for (const name of await readdir(path).catch(() => [])) await this.remove(join(path, name))
    await runBackgroundJob(() => rm(path, { force: true, recursive: true }))
  }

  async #removeImages (isRemoved: (name: string) => boolean): Promise<void> {
    const files = (await readdir(this.#path)).filter((file) => {
      const [name = ''] = file.split('.')
      return parseImageName(name) !== null && isRemoved(name)
    })
    if (files.length === 0) return
    // A complete image must never lack a file that it lists, even after a power failure.
    for (const file of files) if (file.endsWith('.image')) await this.remove(join(this.#path, file))
    await syncDirectory(this.#path)
    for (const file of files) if (!file.endsWith('.image')) await this.remove(join(this.#path, file))
  }

  #imagePath (id: EntryId): string {
    return join(this.#path, `${imageName(id)}.image`)
  }
}
