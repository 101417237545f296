import { constants } from 'node:fs'
import { open, rename, unlink, type FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { ownBytes } from '../../lib/own-memory.ts'
import { syncDirectory } from '../../lib/disk/directory.ts'
import { decodeBlocks, encodeBlock, headerBytes, newHeader, type QueueEvent } from './blocks.ts'

interface PendingAdd {
  resolve: () => void
  reject: (error: Error) => void
}

/** The node rewrites the file when removed writes take this many more bytes than the remaining writes. */
const removedBytesMin = 1024 * 1024

/**
 * An append-only file with queued writes. Each event in the file adds or removes one write. Events that arrive during a
 * sync share the next block. When most of the file belongs to removed writes, a new file with the remaining writes
 * replaces it.
 */
export class QueueFile {
  readonly #path: string
  #handle: FileHandle
  #header: Buffer
  /** Length of the file up to the last synced block. */
  #length: number
  readonly #writes: Map<number, Buffer>
  #writesBytes = 0
  #events: QueueEvent[] = []
  #pendingAdds: PendingAdd[] = []
  #writing: Promise<void> = Promise.resolve()
  #isWriting = false
  #failure: Error | null = null
  #closed = false

  private constructor (path: string, handle: FileHandle, header: Buffer, length: number, writes: Map<number, Buffer>) {
    this.#path = path
    this.#handle = handle
    this.#header = header
    this.#length = length
    this.#writes = writes
    for (const { length: bytes } of writes.values()) this.#writesBytes += bytes
  }

  /** @throws QueueDamagedError, or an error of the file system */
  static async open (path: string): Promise<QueueFile> {
    const handle = await open(path, constants.O_RDWR | constants.O_CREAT, 0o600)
    try {
      await syncDirectory(dirname(path))
      let bytes: Buffer = await handle.readFile()
      if (bytes.length < headerBytes) {
        // The file is new, or the process crashed before the header was synced.
        bytes = newHeader()
        await writeAll(handle, bytes, 0)
      }
      const { events, length } = decodeBlocks(bytes, path)
      await handle.truncate(length)
      await handle.sync()
      const writes = new Map<number, Buffer>()
      for (const event of events) {
        if (event.kind === 'added') writes.set(event.number, ownBytes(event.bytes))
        else writes.delete(event.number)
      }
      return new QueueFile(path, handle, bytes.subarray(0, headerBytes), length, writes)
    } catch (error) {
      await handle.close()
      throw error
    }
  }

  /** The queued writes by number, in order. */
  get writes (): ReadonlyMap<number, Buffer> {
    return this.#writes
  }

  /**
   * The disk error after which the file accepts no more writes, or null if there was no such error. After such an
   * error, the content on the disk is unknown until a restart reads the file.
   */
  get failure (): Error | null {
    return this.#failure
  }

  /** Resolves when the write is synced. Numbers must increase. */
  add (number: number, bytes: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== null || this.#closed) return reject(this.#failure ?? new Error('the queue is closed'))
      this.#events.push({ kind: 'added', number, bytes })
      this.#pendingAdds.push({ resolve, reject })
      this.#startWriting()
    })
  }

  /** Removes a write in the background. After a crash, the write can still be in the file. */
  remove (number: number): void {
    if (this.#failure !== null || this.#closed) return
    this.#events.push({ kind: 'removed', number })
    this.#startWriting()
  }

  /** Writes the pending events, and closes the file. */
  async close (): Promise<void> {
    this.#closed = true
    await this.#writing
    await this.#handle.close()
  }

  #startWriting (): void {
    if (!this.#isWriting) this.#writing = this.#write()
  }

  async #write (): Promise<void> {
    this.#isWriting = true
    // Waits, so that one block contains all queue changes of this turn of the event loop.
    await null
    while (this.#events.length > 0 && this.#failure === null) {
      const [events, adds] = [this.#events, this.#pendingAdds]
      this.#events = []
      this.#pendingAdds = []
      const block = encodeBlock(events, this.#header)
      try {
        await writeAll(this.#handle, block, this.#length)
      } catch (error) {
        // Earlier blocks are intact, and the next block overwrites the incomplete one.
        for (const { reject } of adds) reject(error as Error)
        this.#events = [...events.filter(({ kind }) => kind === 'removed'), ...this.#events]
        if (this.#pendingAdds.length === 0) break
        continue
      }
      try {
        await this.#handle.datasync()
        this.#length += block.length
        for (const event of events) this.#apply(event)
        for (const { resolve } of adds) resolve()
        if (this.#length - this.#writesBytes > removedBytesMin + this.#writesBytes) await this.#rewrite()
      } catch (error) {
        this.#fail(error as Error, adds)
      }
    }
    this.#isWriting = false
  }

  #apply (event: QueueEvent): void {
    if (event.kind === 'added') {
      this.#writes.set(event.number, event.bytes)
      this.#writesBytes += event.bytes.length
    } else {
      this.#writesBytes -= this.#writes.get(event.number)?.length ?? 0
      this.#writes.delete(event.number)
    }
  }

  /**
   * Replaces the file with a new file that contains only the remaining writes. If the new file cannot be written, for
   * example on a full disk, the old file stays in use and a later write tries again.
   */
  async #rewrite (): Promise<void> {
    const path = `${this.#path}.new`
    const header = newHeader()
    const events = [...this.#writes].map(([number, bytes]) => ({ kind: 'added' as const, number, bytes }))
    const bytes = Buffer.concat([header, ...events.length === 0 ? [] : [encodeBlock(events, header)]])
    const newFile = await open(path, 'w+', 0o600).catch(() => null)
    if (newFile === null) return
    try {
      await writeAll(newFile, bytes, 0)
      await newFile.sync()
    } catch {
      await newFile.close()
      await unlink(path)
      return
    }
    await rename(path, this.#path)
    await syncDirectory(dirname(this.#path))
    await this.#handle.close()
    this.#handle = newFile
    this.#header = header
    this.#length = bytes.length
  }

  #fail (error: Error, adds: readonly PendingAdd[]): void {
    this.#failure = error
    for (const { reject } of [...adds, ...this.#pendingAdds]) reject(error)
    this.#pendingAdds = []
    this.#events = []
  }
}

async function writeAll (handle: FileHandle, bytes: Buffer, position: number): Promise<void> {
  for (let done = 0; done < bytes.length;) {
    done += (await handle.write(bytes, done, bytes.length - done, position + done)).bytesWritten
  }
}
