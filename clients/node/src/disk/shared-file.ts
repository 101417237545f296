import { open } from 'node:fs/promises'
import { blockHeadBytes, headerBytes, readBlockHead } from './format.ts'

/** A process appends at least once a minute while it uses the file. */
const abandonedMs = 180_000
const chunkBytes = 64 * 1024

/** Follows the revision of a file that other processes can replace. Reads each part of a file only once. */
export class SharedFile {
  readonly #path: string
  #header: Buffer = Buffer.alloc(0)
  /** The start of the first block that was not read. */
  #position = headerBytes
  #revision = 0

  constructor (path: string) {
    this.#path = path
  }

  /**
   * Returns true if the file is missing, or if it is from another process and lacks a revision or is abandoned.
   *
   * @param ownHeader the header of the file that this process has created
   * @param confirmedAt the time of the copy in memory
   */
  async isBehind (ownHeader: Buffer | undefined, revision: number, confirmedAt: number): Promise<boolean> {
    const file = await open(this.#path).catch(() => null)
    if (file === null) return true
    try {
      const read = async (position: number, length: number): Promise<Buffer> => {
        const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position)
        return buffer.subarray(0, bytesRead)
      }
      const header = await read(0, headerBytes)
      if (ownHeader?.equals(header) === true) return false
      if (!header.equals(this.#header)) [this.#header, this.#position, this.#revision] = [header, headerBytes, 0]
      const { size, mtimeMs } = await file.stat()
      if (mtimeMs < confirmedAt - abandonedMs) return true
      for (let rest: Buffer = Buffer.alloc(0); this.#revision < revision;) {
        if (rest.length < blockHeadBytes) rest = await read(this.#position, chunkBytes)
        const block = readBlockHead(rest)
        if (block === null || this.#position + block.bytes > size) return true
        if (!block.isContinued) this.#revision = block.revision
        this.#position += block.bytes
        rest = rest.subarray(block.bytes)
      }
      return false
    } finally {
      await file.close()
    }
  }
}
