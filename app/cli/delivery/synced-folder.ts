import { randomBytes } from 'node:crypto'
import {
  link, lstat, mkdir, readdir, readFile, readlink, rename, rm, rmdir, stat, symlink, writeFile,
} from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ExplainedError } from '../../../model/explained-error.ts'
import { syncDirectory } from '../../../storage/engine/directory.ts'
import { unlessAbsent, writeNewFile, type Destination, type KeyValue } from './destination.ts'

type Render = (values: KeyValue[]) => AsyncIterable<{ path: string, content: string }>

/** No key has such a file name. Programs that read Kubernetes volumes skip names that start with two dots. */
const current = '..changewell'
const previous = '..changewell-previous'
const draft = '..changewell-draft'
/** Contains the name of the collection. */
const owner = '..changewell-collection'
const versionName = /^\.\.changewell\.[0-9a-f]{8}$/
/** In a version: the files of other programs that the version has replaced. */
const replaced = '..replaced'

const readerMs = 100

/**
 * A folder with one file for each key, beside the files of other programs. Each file is a symbolic link through
 * `..changewell`, which points to the current version. One rename therefore changes all files:
 *
 *     site.conf -> ..changewell/site.conf
 *     ..changewell -> ..changewell.5f1c0e9a
 *     ..changewell-previous -> the last good version, during a trial
 */
export class SyncedFolder implements Destination {
  readonly #folder: string
  readonly #collection: string
  readonly #render: Render

  private constructor (folder: string, collection: string, render: Render) {
    this.#collection = collection
    this.#folder = folder
    this.#render = render
  }

  /** @throws ExplainedError if the folder has the files of another collection, which this one would delete */
  static async open (folder: string, collection: string, render: Render): Promise<SyncedFolder> {
    const other = await unlessAbsent(readFile(join(folder, owner), 'utf8'))
    if (other === null || other === collection) return new SyncedFolder(folder, collection, render)
    throw new ExplainedError(`${folder} has the files of the collection ${other}. Choose another folder. ` +
      `To replace these files, delete ${join(folder, owner)}.`)
  }

  async write (values: KeyValue[]): Promise<boolean> {
    const files = new Map<string, string>()
    for await (const { path, content } of this.#render(values)) {
      if (files.has(path)) throw new ExplainedError(`two keys need the file name ${JSON.stringify(path)}. Rename one of them.`)
      files.set(path, content)
    }
    await mkdir(this.#folder, { recursive: true })
    if (await this.#equals(files)) return false
    await writeFile(this.#at(`${owner}.new`), this.#collection)
    await rename(this.#at(`${owner}.new`), this.#at(owner))
    const version = await this.#newVersion()
    for (const [path, content] of files) await this.#addFile(version, path, content)
    for (const folder of new Set([...files.keys()].map(dirname))) await syncDirectory(this.#at(version, folder))
    await symlink(await this.#versionOf(current) ?? await this.#newVersion(), this.#at(previous))
    await this.#switchTo(version)
    return true
  }

  async keep (): Promise<void> {
    await rm(this.#at(previous), { force: true })
    const version = await this.#versionOf(current)
    if (version !== null) await rm(this.#at(version, replaced), { recursive: true, force: true })
    const names = await unlessAbsent(readdir(this.#folder)) ?? []
    const obsolete = names.filter((name) => versionName.test(name) && name !== version)
    // A reader may have followed the link just before the switch.
    if (obsolete.length > 0) await sleep(readerMs)
    for (const name of obsolete) await rm(this.#at(name), { recursive: true })
  }

  async undo (): Promise<void> {
    const [good, tried] = [await this.#versionOf(previous), await this.#versionOf(current)]
    if (good !== null) {
      const originals = tried === null || tried === good ? [] : await this.#filesIn(join(tried, replaced))
      for (const path of originals) await rename(this.#at(tried!, replaced, path), this.#at(path))
      await this.#switchTo(good, new Set(originals))
    }
    await this.keep()
  }

  async #equals (files: Map<string, string>): Promise<boolean> {
    const existing = await this.#filesIn(current)
    if (existing.length !== files.size) return false
    for (const path of existing) {
      if (!await this.#isOwn(path) || await readFile(this.#at(path), 'utf8') !== files.get(path)) return false
    }
    return true
  }

  async #addFile (version: string, path: string, content: string): Promise<void> {
    const other = await this.#isOwn(path) ? null : await unlessAbsent(lstat(this.#at(path)))
    // A folder can disappear with the keys that it has now.
    const isOwnFolder = other?.isDirectory() === true &&
      (await unlessAbsent(stat(this.#at(current, path))))?.isDirectory() === true
    if (other?.isFile() === true) {
      await mkdir(dirname(this.#at(version, replaced, path)), { recursive: true })
      await link(this.#at(path), this.#at(version, replaced, path))
    } else if (other !== null && !isOwnFolder) {
      throw new ExplainedError(`${this.#at(path)} is a folder or link of another program. Remove it, or rename the key.`)
    }
    const existing = await unlessAbsent(stat(this.#at(path)))
    await mkdir(dirname(this.#at(version, path)), { recursive: true })
    await writeNewFile(this.#at(version, path), content, existing?.isFile() === true ? existing : null)
  }

  /** No link dangles at any time: obsolete links disappear before the switch, and new links appear after it. */
  async #switchTo (version: string, untouched = new Set<string>()): Promise<void> {
    const files = new Set(await this.#filesIn(version))
    for (const path of await this.#filesIn(current)) if (!files.has(path)) await this.#remove(path)
    await this.#setLink(current, version)
    for (const path of files) {
      if (untouched.has(path) || await this.#isOwn(path)) continue
      await mkdir(dirname(this.#at(path)), { recursive: true })
      await this.#setLink(path, this.#targetOf(path))
    }
    await syncDirectory(this.#folder)
  }

  async #remove (path: string): Promise<void> {
    if (!await this.#isOwn(path)) return
    await rm(this.#at(path))
    // Only an empty folder can be removed.
    for (let folder = dirname(path); folder !== '.'; folder = dirname(folder)) await rmdir(this.#at(folder)).catch(() => {})
  }

  async #setLink (path: string, target: string): Promise<void> {
    await rm(this.#at(draft), { force: true })
    await symlink(target, this.#at(draft))
    await rename(this.#at(draft), this.#at(path))
  }

  async #newVersion (): Promise<string> {
    const version = `${current}.${randomBytes(4).toString('hex')}`
    await mkdir(this.#at(version))
    return version
  }

  /** Returns the paths of the files in a version, relative to it. */
  async #filesIn (version: string, folder = ''): Promise<string[]> {
    const files: string[] = []
    for (const entry of await unlessAbsent(readdir(this.#at(version, folder), { withFileTypes: true })) ?? []) {
      if (entry.name === replaced) continue
      const path = join(folder, entry.name)
      for (const file of entry.isDirectory() ? await this.#filesIn(version, path) : [path]) files.push(file)
    }
    return files
  }

  async #isOwn (path: string): Promise<boolean> {
    return await readlink(this.#at(path)).catch(() => null) === this.#targetOf(path)
  }

  #targetOf (path: string): string {
    return relative(dirname(this.#at(path)), this.#at(current, path))
  }

  #versionOf (name: string): Promise<string | null> {
    return unlessAbsent(readlink(this.#at(name)))
  }

  #at (...names: string[]): string {
    return join(this.#folder, ...names)
  }
}
