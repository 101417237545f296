import { appendFile, open, readdir, rename, rm, writeFile, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { repeat } from '../../lib/periodic.ts'

/** When `LOG` has reached this size, it replaces `LOG.old`. */
const bytesMax = 1024 * 1024

const intervalMs = 5000

/**
 * Limits the size of `LOG`, the diagnostic output of RocksDB, which the binding cannot configure. RocksDB never reopens
 * this file, and does not return to the start of a truncated file. This class therefore unlinks the file of RocksDB,
 * and regularly moves the new text to a file with the same name.
 */
export class InfoLog {
  readonly #path: string
  readonly #source: FileHandle
  #stop: (() => Promise<void>) | undefined
  /** Offset of the first byte in the source that was not copied. */
  #copied = 0
  /** Size of `LOG`. */
  #bytes = 0

  private constructor (path: string, source: FileHandle) {
    this.#path = path
    this.#source = source
  }

  /** Call this before RocksDB opens the directory. RocksDB would keep the logs of its last 1,000 starts. */
  static async keepOnlyLast (directory: string): Promise<void> {
    for (const name of await readdir(directory)) {
      if (name === 'LOG') await rename(join(directory, name), join(directory, 'LOG.old'))
      else if (/^LOG\.old\.\d+$/.test(name)) await rm(join(directory, name), { force: true })
    }
  }

  /** Call this after RocksDB has opened the directory. */
  static async takeOver (directory: string): Promise<InfoLog> {
    const path = join(directory, 'LOG')
    const source = await open(path, 'r+')
    await rm(path)
    const log = new InfoLog(path, source)
    await log.#update()
    log.#stop = repeat(intervalMs, () => log.#update())
    return log
  }

  /** Call this after RocksDB has closed the directory. */
  async close (): Promise<void> {
    await this.#stop?.()
    await this.#update()
    await this.#source.close()
  }

  /** Never rejects, because the database works without this log. The next call tries again. */
  #update (): Promise<void> {
    return this.#copy().catch(() => {})
  }

  async #copy (): Promise<void> {
    const { size } = await this.#source.stat()
    if (size <= this.#copied) return
    const length = Math.min(size - this.#copied, bytesMax)
    const { buffer: text } = await this.#source.read(Buffer.alloc(length), 0, length, size - length)
    this.#copied = size
    if (this.#bytes + length <= bytesMax) {
      this.#bytes += length
      return appendFile(this.#path, text)
    }
    this.#bytes = length
    // Frees the disk space. RocksDB continues at its offset, after a hole.
    await this.#source.truncate(0)
    await rename(this.#path, `${this.#path}.old`)
    await writeFile(this.#path, text)
  }
}
