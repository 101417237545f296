import { randomBytes } from 'node:crypto'
import type { Stats } from 'node:fs'
import {
  chmod, link, lstat, mkdir, readdir, readFile, readlink, rename, rm, rmdir, stat, symlink, writeFile,
} from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { syncDirectory } from '../../../lib/disk/directory.ts'
import type { Access } from '../../../lib/disk/draft.ts'
import {
  copyReaders, ensureFolder, statIfEqual, touchAfter, unlessAbsent, writeNewFile, type Destination, type Files,
} from './destination.ts'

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
 *     ..changewell-previous -> the last good version, until `keep` or `undo`
 *
 * A version is a second path to each file, so its subfolders have the access of the visible ones. A rename for each
 * file would show half a write. Replacing the whole folder would fail for a mount point.
 */
export class SyncedFolder implements Destination {
  readonly #folder: string
  readonly #collection: string
  readonly #newFileMode: number
  /** A deleted file or folder returns with its former access. */
  #former = new Map<string, Stats>()

  private constructor (folder: string, collection: string, newFileMode: number) {
    this.#newFileMode = newFileMode
    this.#collection = collection
    this.#folder = folder
  }

  /** @throws ExplainedError if the folder has the files of another collection, which this one would delete */
  static async open (folder: string, collection: string, newFileMode = 0o666): Promise<SyncedFolder> {
    const opened = new SyncedFolder(folder, collection, newFileMode)
    await opened.#assertOwner()
    return opened
  }

  async read (): Promise<Files | null> {
    const version = await this.#versionOf(current)
    if (version === null) return null
    const files: Files = new Map()
    for (const path of await this.#filesIn(version)) {
      if (await this.#isOwn(path)) files.set(path, await readFile(this.#at(version, path)))
    }
    return files
  }

  /** If the files are equal, also passes a changed access of a visible folder on to the version. */
  async findDifference (files: Files): Promise<string | null> {
    const found = new Map<string, Stats>()
    for (const [path, content] of files) {
      const file = await this.#isOwn(path) ? await statIfEqual(this.#at(path), content) : null
      if (file === null) return this.#at(path)
      found.set(path, file)
    }
    const version = await this.#versionOf(current)
    if (version === null) return await unlessAbsent(stat(this.#folder)) === null ? this.#folder : null
    // A file without a link is not visible, such as the swap file of an editor.
    for (const path of await this.#filesIn(version)) {
      if (!files.has(path) && (await this.#isOwn(path) || await this.#isUnlinked(path))) return this.#at(path)
    }
    for (const folder of foldersOf(files.keys())) {
      found.set(folder, await lstat(this.#at(folder)))
      await this.#mirror(version, folder, found.get(folder)!)
    }
    await this.#publish(version)
    this.#former = found.set('.', await stat(this.#folder))
    return null
  }

  pathOf (name: string): string {
    return this.#at(name)
  }

  pathsOf (files: Files): string[] {
    return ['.', ...foldersOf(files.keys()), ...files.keys()].map((path) => this.#at(path))
  }

  async write (files: Files): Promise<void> {
    await ensureFolder(this.#folder, this.#former.get('.') ?? null)
    await this.#assertOwner()
    await rm(this.#at(`${owner}.new`), { force: true })
    await writeFile(this.#at(`${owner}.new`), this.#collection, { flag: 'wx' })
    await rename(this.#at(`${owner}.new`), this.#at(owner))
    const version = await this.#newVersion()
    const folders = foldersOf(files.keys())
    for (const folder of folders) await this.#addFolder(version, folder)
    for (const [path, content] of files) await this.#addFile(version, path, content)
    const orphans = await this.#findOrphans(files)
    for (const path of orphans) await this.#keepOriginal(version, path)
    await this.#publish(version)
    for (const folder of ['.', ...folders]) await syncDirectory(this.#at(version, folder))
    await symlink(await this.#versionOf(current) ?? await this.#newVersion(), this.#at(previous))
    await this.#switchTo(version)
    for (const path of orphans) await rm(this.#at(path), { force: true })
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
      for (const path of originals) {
        if (!await this.#isInside(path)) continue
        await touchAfter(this.#at(tried!, replaced, path), await unlessAbsent(stat(this.#at(path))))
        await rename(this.#at(tried!, replaced, path), this.#at(path))
      }
      for (const path of await this.#filesIn(good)) {
        await touchAfter(this.#at(good, path), await unlessAbsent(stat(this.#at(current, path))))
      }
      await this.#switchTo(good, new Set(originals))
    }
    await this.keep()
  }

  async #assertOwner (): Promise<void> {
    const other = await unlessAbsent(readFile(this.#at(owner), 'utf8'))
    if (other === null || other === this.#collection) return
    throw new ExplainedError(`${this.#folder} has the files of the collection ${other}. Choose another folder. ` +
      `To replace these files, delete ${this.#at(owner)}.`)
  }

  async #addFolder (version: string, folder: string): Promise<void> {
    // An own link disappears with its key.
    const visible = await this.#isOwn(folder) ? null : await unlessAbsent(lstat(this.#at(folder)))
    if (visible?.isDirectory() === false) throw this.#obstacle(folder, 'file')
    await mkdir(this.#at(version, folder))
    const original = visible ?? this.#former.get(folder)
    if (original?.isDirectory() === true) await this.#mirror(version, folder, original)
  }

  async #addFile (version: string, path: string, content: Buffer): Promise<void> {
    const other = await this.#isOwn(path) ? null : await unlessAbsent(lstat(this.#at(path)))
    const hidden = await unlessAbsent(stat(this.#at(current, path)))
    // A folder can disappear with the keys that it has now.
    const isOwnFolder = other?.isDirectory() === true && hidden?.isDirectory() === true
    if (other?.isFile() === true) {
      await this.#keepOriginal(version, path)
    } else if (other !== null && !isOwnFolder) {
      throw this.#obstacle(path, 'folder')
    }
    const original = [other, hidden, this.#former.get(path)].find((found) => found?.isFile() === true)
    const access = { replaced: original ?? null, mode: this.#newFileMode }
    await writeNewFile(this.#at(version, path), content, access, this.#at(path))
  }

  /** Returns the files of deleted keys that would not disappear with their links. */
  async #findOrphans (files: Files): Promise<string[]> {
    const version = await this.#versionOf(current)
    const orphans: string[] = []
    for (const path of version === null ? [] : await this.#filesIn(version)) {
      if (!files.has(path) && await this.#isUnlinked(path)) orphans.push(path)
    }
    return orphans
  }

  /** Keeps a visible file for `undo`. */
  async #keepOriginal (version: string, path: string): Promise<void> {
    await mkdir(dirname(this.#at(version, replaced, path)), { recursive: true, mode: 0o700 })
    await link(this.#at(path), this.#at(version, replaced, path))
  }

  #obstacle (path: string, kind: string): ExplainedError {
    return new ExplainedError(`${this.#at(path)} is a ${kind} or link of another program. Remove it, or rename the key.`)
  }

  /** Gives a subfolder of a version the access of the visible one. Its owner must be able to delete the version. */
  async #mirror (version: string, folder: string, { uid, gid, mode }: Stats): Promise<void> {
    const access = { uid, gid, mode: mode | 0o700 }
    const hidden = await lstat(this.#at(version, folder))
    if (!hidden.isDirectory() || isSameAccess(hidden, access)) return
    await copyReaders(access, this.#at(version, folder), this.#at(folder))
  }

  /** Opens a version to everyone who can enter the folder, regardless of the umask. */
  async #publish (version: string): Promise<void> {
    const [folder, hidden] = [await stat(this.#folder), await lstat(this.#at(version))]
    const mode = hidden.mode & 0o2000 | (hidesNames(folder.mode) ? 0o711 : 0o755)
    // Some file systems have no modes.
    if (hidden.isDirectory() && (hidden.mode & 0o7777) !== mode) await chmod(this.#at(version), mode).catch(() => {})
  }

  /** No link dangles at any time: obsolete links disappear before the switch, and new links appear after it. */
  async #switchTo (version: string, untouched = new Set<string>()): Promise<void> {
    const files = new Set(await this.#filesIn(version))
    const obsolete = (await this.#filesIn(current)).filter((path) => !files.has(path))
    for (const path of obsolete) if (await this.#isOwn(path)) await rm(this.#at(path))
    await this.#removeFolders(foldersOf(obsolete), files)
    await this.#setLink(current, version)
    for (const folder of foldersOf(files)) {
      const isMissing = await this.#isInside(folder) && await unlessAbsent(lstat(this.#at(folder))) === null
      if (isMissing) await ensureFolder(this.#at(folder), await lstat(this.#at(version, folder)))
    }
    for (const path of files) {
      if (untouched.has(path) || await this.#isOwn(path) || !await this.#isInside(path)) continue
      await this.#setLink(path, this.#targetOf(path))
    }
    await syncDirectory(this.#folder)
  }

  /** Removes empty folders. One with a special access stays for later keys, unless a file needs its place. */
  async #removeFolders (folders: string[], files: Set<string>): Promise<void> {
    if (folders.length === 0) return
    await rm(this.#at(draft), { recursive: true, force: true })
    await mkdir(this.#at(draft))
    const usual = await stat(this.#at(draft))
    for (const folder of folders.toReversed()) {
      const found = await this.#isInside(folder) ? await unlessAbsent(lstat(this.#at(folder))) : null
      const isInTheWay = [...foldersOf([folder]), folder].some((path) => files.has(path))
      if (found !== null && (isInTheWay || isSameAccess(found, usual))) await rmdir(this.#at(folder)).catch(() => {})
    }
  }

  async #setLink (path: string, target: string): Promise<void> {
    await rm(this.#at(draft), { recursive: true, force: true })
    await symlink(target, this.#at(draft))
    await rename(this.#at(draft), this.#at(path))
  }

  async #newVersion (): Promise<string> {
    const version = `${current}.${randomBytes(4).toString('hex')}`
    await mkdir(this.#at(version), { mode: 0o700 })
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
    return await readlink(this.#at(path)).catch(() => null) === this.#targetOf(path) && await this.#isInside(path)
  }

  /** Returns true if a regular file has replaced the link, as after `sed -i`. */
  async #isUnlinked (path: string): Promise<boolean> {
    return (await unlessAbsent(lstat(this.#at(path))))?.isFile() === true && await this.#isInside(path)
  }

  /** Returns true if all parents of a path are real folders. A link could lead out of the folder. */
  async #isInside (path: string): Promise<boolean> {
    for (const folder of foldersOf([path])) {
      if ((await unlessAbsent(lstat(this.#at(folder))))?.isDirectory() !== true) return false
    }
    return true
  }

  #targetOf (path: string): string {
    return relative(dirname(this.#at(path)), this.#at(current, path))
  }

  /** Returns null unless the link points to a version. */
  async #versionOf (name: string): Promise<string | null> {
    const target = await readlink(this.#at(name)).catch(() => '')
    const isVersion = versionName.test(target) && (await unlessAbsent(lstat(this.#at(target))))?.isDirectory() === true
    return isVersion ? target : null
  }

  #at (...names: string[]): string {
    return join(this.#folder, ...names)
  }
}

/** Returns all parents of the paths. Each folder comes before its subfolders. */
function foldersOf (paths: Iterable<string>): string[] {
  const folders = new Set<string>()
  for (const path of paths) for (const { index } of path.matchAll(/\//g)) folders.add(path.slice(0, index))
  return [...folders]
}

function isSameAccess (one: Access, other: Access): boolean {
  return one.uid === other.uid && one.gid === other.gid && one.mode === other.mode
}

/** Returns true if the group or the others may enter a folder, but may not list it. */
function hidesNames (mode: number): boolean {
  const mayOnlyEnter = (enter: number, list: number): boolean => (mode & (enter | list)) === enter
  return mayOnlyEnter(0o010, 0o040) || mayOnlyEnter(0o001, 0o004)
}
