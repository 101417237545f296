import { hash } from 'node:crypto'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { printWarning } from '../../terminal/print-warning.ts'

/** Remembers whether the previous `run` has ended because its program had finished, like a job or a recycled worker. */
export class LastEnd {
  /** True if the program has exited with 0 by itself. Undefined without a cache. */
  readonly hasFinished: boolean | undefined
  readonly #path: string | undefined
  readonly #id: string

  private constructor (path: string | undefined, id: string, hasFinished: boolean | undefined) {
    this.#path = path
    this.#id = id
    this.hasFinished = hasFinished
  }

  /** The parameters are those of `Fallback.open`. */
  static async open (folder: string | undefined, identity: unknown[]): Promise<LastEnd> {
    const id = hash('sha256', JSON.stringify(identity))
    if (folder === undefined) return new LastEnd(undefined, id, undefined)
    // A job can have new arguments each time, so the number of files is limited.
    const path = join(folder, 'finished', id.slice(0, 2))
    return new LastEnd(path, id, await readFile(path, 'utf8').catch(() => '') === id)
  }

  async note (hasFinished: boolean): Promise<void> {
    if (this.#path === undefined || hasFinished === this.hasFinished) return
    try {
      if (!hasFinished) return await rm(this.#path, { force: true })
      await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 })
      await writeFile(this.#path, this.#id)
    } catch (error) {
      printWarning(`cannot store how the program has ended: ${(error as Error).message}`)
    }
  }
}
