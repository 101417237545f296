import { link, mkdir, readFile, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { ExplainedError } from '../../../model/explained-error.ts'
import { syncDirectory } from '../../../storage/engine/directory.ts'
import { followLinks } from '../../../storage/engine/draft.ts'
import { unlessAbsent, writeNewFile, type Destination, type KeyValue } from './destination.ts'

/** One file with all values. During a trial, the previous file has a second, hidden name. */
export class SyncedFile implements Destination {
  readonly #path: string
  readonly #render: (values: KeyValue[]) => AsyncIterable<string>
  /** True during a trial that has created the file. */
  #isNew = false

  private constructor (path: string, render: (values: KeyValue[]) => AsyncIterable<string>) {
    this.#path = path
    this.#render = render
  }

  static async open (path: string, render: (values: KeyValue[]) => AsyncIterable<string>): Promise<SyncedFile> {
    return new SyncedFile(await followLinks(path), render)
  }

  async write (values: KeyValue[]): Promise<boolean> {
    let content = ''
    for await (const part of this.#render(values)) content += part
    const existing = await unlessAbsent(stat(this.#path))
    if (existing?.isFile() === false) throw new ExplainedError(`${this.#path} is not a regular file. Remove it, or choose another path.`)
    if (existing !== null && await readFile(this.#path, 'utf8') === content) return false
    const draft = this.#hidden('new')
    await mkdir(dirname(draft), { recursive: true })
    await writeNewFile(draft, content, existing)
    this.#isNew = existing === null
    if (existing !== null) await link(this.#path, this.#hidden('previous'))
    await rename(draft, this.#path)
    await syncDirectory(dirname(this.#path))
    return true
  }

  async keep (): Promise<void> {
    this.#isNew = false
    for (const role of ['previous', 'new']) await rm(this.#hidden(role), { force: true })
  }

  async undo (): Promise<void> {
    if (this.#isNew) await rm(this.#path, { force: true })
    else await unlessAbsent(rename(this.#hidden('previous'), this.#path))
    await this.keep()
  }

  #hidden (role: string): string {
    return join(dirname(this.#path), `.${basename(this.#path)}.${role}`)
  }
}
