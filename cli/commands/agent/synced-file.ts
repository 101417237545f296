import type { Stats } from 'node:fs'
import { link, readFile, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { syncDirectory } from '../../../lib/disk/directory.ts'
import { followLinks } from '../../../lib/disk/draft.ts'
import {
  ensureFolder, statIfEqual, touchAfter, unlessAbsent, writeNewFile, type Destination, type Files,
} from './destination.ts'

/** One file with all values. Until `keep` or `undo`, the previous file has a second, hidden name. */
export class SyncedFile implements Destination {
  readonly #path: string
  readonly #newFileMode: number
  /** The file that the path leads to. Another program can replace a link at any time. */
  #target: string
  /** A deleted file or folder returns with its former access. */
  #former: { file: Stats, folder: Stats } | null = null
  /** True if a provisional write has created the file. */
  #isNew = false

  private constructor (path: string, target: string, newFileMode: number) {
    this.#newFileMode = newFileMode
    this.#path = path
    this.#target = target
  }

  static async open (path: string, newFileMode = 0o666): Promise<SyncedFile> {
    return new SyncedFile(path, await followLinks(path), newFileMode)
  }

  async read (): Promise<Files | null> {
    const existing = await unlessAbsent(stat(this.#path))
    return existing?.isFile() === true ? new Map([['', await readFile(this.#path)]]) : null
  }

  async findDifference (files: Files): Promise<string | null> {
    const file = await statIfEqual(this.#path, files.get('')!)
    if (file === null) return this.#path
    this.#former = { file, folder: await stat(dirname(await followLinks(this.#path))) }
    return null
  }

  pathOf (): string {
    return this.#path
  }

  pathsOf (): string[] {
    return [this.#path]
  }

  async write (files: Files): Promise<void> {
    this.#target = await followLinks(this.#path)
    const existing = await unlessAbsent(stat(this.#target))
    if (existing?.isFile() === false) throw new ExplainedError(`${this.#target} is not a regular file. Remove it, or choose another path.`)
    const draft = this.#hidden('new')
    await ensureFolder(dirname(draft), this.#former?.folder ?? null)
    const replaced = existing ?? this.#former?.file ?? null
    await writeNewFile(draft, files.get('')!, { replaced, mode: this.#newFileMode }, this.#target)
    this.#isNew = existing === null
    if (existing !== null) await link(this.#target, this.#hidden('previous'))
    await rename(draft, this.#target)
    await syncDirectory(dirname(this.#target))
  }

  async keep (): Promise<void> {
    this.#isNew = false
    for (const role of ['previous', 'new']) await rm(this.#hidden(role), { force: true })
  }

  async undo (): Promise<void> {
    if (this.#isNew) {
      await rm(this.#target, { force: true })
    } else {
      await touchAfter(this.#hidden('previous'), await unlessAbsent(stat(this.#target)))
      await unlessAbsent(rename(this.#hidden('previous'), this.#target))
    }
    await this.keep()
  }

  #hidden (role: string): string {
    return join(dirname(this.#target), `.${basename(this.#target)}.${role}`)
  }
}
