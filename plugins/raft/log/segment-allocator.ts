import fs from 'node:fs'
import { unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { syncDirectory } from '../../../lib/disk/directory.ts'
import { segmentCreateError, writeError } from './errors.ts'
import { checksumSeed, encodeHeader, headerBytes, type SegmentHeader } from './format.ts'
import { Segment, segmentFlags, segmentName, unfinishedName, writeDurably } from './segment.ts'
import type { LogEvent } from './types.ts'

const close = promisify(fs.close)
const open = promisify(fs.open)
const fsync = promisify(fs.fsync)
const rename = promisify(fs.rename)

/** Size of each write that fills a new file with zeros. The writes are small, so that they do not delay appends. */
const fillBytes = 1024 * 1024
const zeros = Buffer.alloc(fillBytes)

/** A durable file of zeros that can become a segment. */
interface BlankFile {
  file: string
  fd: number
  capacity: number
}

/**
 * Creates segments, and prepares the file for the next segment in advance. A file gets the name of a segment only when
 * its header is durable. Unfinished files have other names and can be deleted after a crash.
 */
export class SegmentAllocator {
  readonly #directory: string
  readonly #segmentBytes: number
  readonly #onEvent: (event: LogEvent) => void
  #spare: Promise<BlankFile> | undefined
  /**
   * True if the last attempt to prepare a file failed. The next attempt waits until a segment is needed, because
   * otherwise every batch would retry.
   */
  #hasSpareFailed = false
  #filesCreated = 0
  #closed = false

  constructor (directory: string, segmentBytes: number, onEvent: (event: LogEvent) => void) {
    this.#directory = directory
    this.#segmentBytes = segmentBytes
    this.#onEvent = onEvent
  }

  /** Starts creating the next file in the background, unless the file exists or is already being created. */
  prepare (): void {
    if (this.#spare !== undefined || this.#hasSpareFailed || this.#closed) return
    this.#spare = this.#createBlankFile(this.#segmentBytes)
    this.#spare.catch((error: Error) => {
      this.#spare = undefined
      this.#hasSpareFailed = true
      if (!this.#closed) this.#onEvent({ type: 'segment-create-failed', error })
    })
  }

  /**
   * Creates a durable segment with room for `bytes` of records. Rejects with LOG_FULL or LOG_NO_SEGMENT if no segment
   * was created. Rejects with LOG_FAILED if the new segment could be lost in a crash.
   */
  async create (header: Omit<SegmentHeader, 'capacity'>, bytes: number): Promise<Segment> {
    const blank = await this.#takeBlankFile(headerBytes + bytes)
    const completeHeader = { ...header, capacity: blank.capacity }
    const encoded = encodeHeader(completeHeader)
    const file = join(this.#directory, segmentName(header.sequence, header.previousEntry.index + 1))
    try {
      await writeDurably(blank.fd, encoded, 0)
      await rename(blank.file, file)
    } catch (error) {
      await discard(blank)
      throw segmentCreateError(this.#directory, error)
    }
    try {
      await syncDirectory(this.#directory)
    } catch (error) {
      await close(blank.fd).catch(() => {})
      throw writeError(file, error)
    }
    this.#onEvent({ type: 'segment-created', file, bytes: blank.capacity })
    return new Segment(file, blank.fd, completeHeader, checksumSeed(encoded))
  }

  /** Deletes the prepared file. */
  async close (): Promise<void> {
    this.#closed = true
    const blank = await this.#spare?.catch(() => undefined)
    if (blank !== undefined) await discard(blank)
  }

  async #takeBlankFile (bytes: number): Promise<BlankFile> {
    // An append that is larger than a normal segment gets a segment of its own.
    if (bytes > this.#segmentBytes) return await this.#createBlankFile(Math.ceil(bytes / 512) * 512)
    const spare = await this.#spare?.catch(() => undefined)
    this.#spare = undefined
    this.#hasSpareFailed = false
    return spare ?? await this.#createBlankFile(this.#segmentBytes)
  }

  async #createBlankFile (capacity: number): Promise<BlankFile> {
    const blank = { file: join(this.#directory, unfinishedName(this.#filesCreated++)), fd: -1, capacity }
    try {
      blank.fd = await open(blank.file, segmentFlags | fs.constants.O_CREAT | fs.constants.O_EXCL, 0o600)
      for (let at = 0; at < capacity; at += fillBytes) {
        if (this.#closed) throw new Error('the log is closing')
        await writeDurably(blank.fd, zeros.subarray(0, Math.min(fillBytes, capacity - at)), at)
      }
      await fsync(blank.fd)
      return blank
    } catch (error) {
      await discard(blank)
      throw segmentCreateError(this.#directory, error)
    }
  }
}

/** Closes and deletes the file. If the deletion fails, recovery deletes the file at the next start. */
async function discard (blank: BlankFile): Promise<void> {
  if (blank.fd !== -1) await close(blank.fd).catch(() => {})
  await unlink(blank.file).catch(() => {})
}
