import { hash } from 'node:crypto'
import { mkdir, readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { replaceFile } from '../../../storage/engine/draft.ts'
import { printWarning } from '../transfer/files/format.ts'

export type Variables = Map<string, string>

/**
 * Keeps the last good variables of a program on disk while it rejects the current ones. The copy of the replica has the
 * rejected values, so the program could otherwise not start again.
 */
export class Fallback {
  readonly #path: string | undefined

  /**
   * @param folder undefined keeps nothing
   * @param identity distinguishes the programs that use the same folder
   */
  constructor (folder: string | undefined, identity: unknown[]) {
    this.#path = folder && join(folder, `run-${hash('sha256', JSON.stringify(identity)).slice(0, 16)}.json`)
  }

  async load (): Promise<Variables | null> {
    if (this.#path === undefined) return null
    return await readFile(this.#path, 'utf8').then((content) => new Map<string, string>(JSON.parse(content))).catch(() => null)
  }

  /** @param variables null deletes the file */
  async save (variables: Variables | null): Promise<void> {
    if (this.#path === undefined) return
    try {
      if (variables === null) return await rm(this.#path, { force: true })
      await mkdir(dirname(this.#path), { recursive: true })
      await replaceFile(this.#path, Readable.from([Buffer.from(JSON.stringify([...variables]))]), text, 'private')
    } catch (error) {
      printWarning(`cannot store the last good values: ${(error as Error).message}`)
    }
  }
}
