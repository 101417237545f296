import { stat } from 'node:fs/promises'
import { basename, dirname, join, relative, sep } from 'node:path'
import { escapeLine } from '../../../lib/escape-controls.ts'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isTextFile } from '../../../formats/config/file-names.ts'
import { isWithin, validateCollectionName, validateKey, validateTenantName } from '../../../model/names.ts'
import { keysMax } from '../../files/available-memory.ts'
import { listFolder } from '../../files/list-folder.ts'
import { printWarning } from '../../terminal/print-warning.ts'
import { nameOfStem, stemOfFile, tenantStem } from '../file-names.ts'
import { mergedSource } from './merged-file.ts'
import { SourceFile, type CollectionSource } from '../source-file.ts'
import { isSpringFile, readSpringRepository, springCollection, type SpringTenant } from '../spring/spring-repository.ts'
import { emptySettings, mergedAbove, parseSettings, type TenantSettings } from './tenant-file.ts'
import { emptyCollection, Tree, type Collections } from '../tree.ts'
import { Unmanaged } from './unmanaged.ts'

export interface Folder {
  path: string
  /** The tenant of the top folder. */
  top: string
  tree: Tree
  /** By tenant. */
  sources: Map<string, TenantSource>
  /** Files in other formats, without hidden ones. */
  ignored: string[]
  /** Hidden files and folders. */
  hidden: string[]
  /** Folders without content. */
  empty: string[]
  unmanaged: Unmanaged
  isSpring: boolean
}

export interface TenantSource {
  /** The folder of the tenant. */
  path: string
  settings?: SourceFile
  /** By collection. */
  files: Map<string, CollectionSource>
  /** Names of the collections with one key for each nested field. */
  merged: string[]
}

export interface LayoutOptions {
  /** True for a repository of Spring Cloud Config. */
  spring?: true
  springProfiles?: string[]
}

/** A folder that has a file with a known format, at any depth. Others do not count: Git omits empty folders. */
interface Directory {
  path: string
  files: string[]
  children: Map<string, Directory>
  /** The values of `springCollection`. */
  spring?: CollectionSource
}

const contradiction = `is listed as unmanaged. Remove its files, or remove its name from the file ${tenantStem}.`

/**
 * Reads a folder as the tenant `top`.
 *
 * @throws ExplainedError with the errors of all files; any error of the file system
 */
export async function readFolder (path: string, top: string, layout: LayoutOptions = {}): Promise<Folder> {
  if (!(await stat(path)).isDirectory()) {
    throw new ExplainedError(`${path} is not a folder. To write one file to a collection, use: changewell import`, 2)
  }
  const { files, hidden, empty } = listFolder(path)
  const isSpring = layout.spring === true
  const isAtTop = (file: string): boolean => dirname(file) === dirname(join(path, 'file')) && !isSettings(file)
  const springFiles = new Set(isSpring ? files.filter(isAtTop).filter(isSpringFile) : [])
  const isRead = (file: string): boolean => !isTextFile(file) && (!isSpring || isSettings(file))
  const directory = directoryOf(path, files.filter(isRead))
  if (isSpring && springFiles.size === 0) throw new ExplainedError(`${path} contains no .yml, .yaml or .properties file. Check the path.`)
  if (isSpring) addSpring(directory, await readSpringRepository(path, [...springFiles], layout.springProfiles))
  const unread = { ignored: files.filter((file) => !isRead(file) && !springFiles.has(file)), hidden, empty }
  const parts = { tree: new Tree(), sources: new Map(), unmanaged: new Unmanaged() }
  const reader = new Reader({ path, top, isSpring, ...parts, ...unread })
  await reader.readTenant(top, directory, await mergedAbove(path))
  if (reader.faults.length === 0) return reader.folder
  throw new ExplainedError(`nothing was written, because the files have errors:\n${reader.faults.join('\n')}`)
}

function isSettings (file: string): boolean {
  return stemOfFile(basename(file)) === tenantStem
}

function addSpring (directory: Directory, { source, children }: SpringTenant): void {
  directory.spring = source
  for (const [name, tenant] of children) {
    const child = directory.children.get(name) ?? { path: directory.path, files: [], children: new Map() }
    directory.children.set(name, child)
    addSpring(child, tenant)
  }
}

function directoryOf (path: string, files: string[]): Directory {
  const top: Directory = { path, files: [], children: new Map() }
  for (const file of files) {
    let directory = top
    for (const name of relative(path, file).split(sep).slice(0, -1)) {
      const { children } = directory
      const childPath = directory.path.endsWith(sep) ? directory.path + name : directory.path + sep + name
      directory = children.get(name) ?? { path: childPath, files: [], children: new Map() }
      children.set(name, directory)
    }
    directory.files.push(file)
  }
  return top
}

class Reader {
  readonly folder: Folder
  readonly faults: string[] = []
  #keyCount = 0

  constructor (folder: Folder) {
    this.folder = folder
  }

  /** @param above the merged collections of the parent */
  async readTenant (tenant: string, { path, files, children, spring }: Directory, above: string[]): Promise<void> {
    const { tree, sources, unmanaged } = this.folder
    const fault = validateTenantName(tenant)
    if (fault !== null) return this.#fail(path, `the tenant ${JSON.stringify(tenant)} ${fault}.`)
    if (sources.has(tenant)) return this.#fail(path, `${sources.get(tenant)!.path} is the same tenant. Remove one of the folders.`)
    if (unmanaged.covers(tenant)) return this.#fail(path, `the tenant ${tenant} ${contradiction}`)
    const source: TenantSource = { path, files: new Map(), merged: [] }
    const collections: Collections = new Map()
    sources.set(tenant, source)
    tree.set(tenant, collections)
    const settings = await this.#readSettings(files.filter(isSettings), source)
    if (settings.ring && !tenant.includes('/')) this.#fail(await source.settings!.placeOf('ring'), 'a ring needs a parent tenant.')
    if (settings.ring) tree.rings.add(tenant)
    unmanaged.add(tenant, settings)
    const nameOf = (stem: string): string => settings.names.get(stem) ?? nameOfStem(stem)
    source.merged = [...above, ...settings.merged]
    for (const file of files.filter((file) => !isSettings(file))) {
      const name = nameOf(stemOfFile(basename(file)))
      await this.#addCollection(tenant, name, file, () => this.#readCollection(file, source.merged.includes(name)))
    }
    if (spring !== undefined) await this.#addCollection(tenant, springCollection, path, async () => spring)
    if (spring !== undefined && children.size > 0) settings.shared.push(springCollection)
    await this.#addSettings(settings, collections, source)
    for (const [stem, child] of children) {
      const name = nameOf(stem.normalize('NFC'))
      if (name.includes('/')) this.#fail(child.path, 'the name of a child tenant must not contain a slash. Use a subfolder.')
      else await this.readTenant(`${tenant}/${name}`, child, source.merged)
    }
    for (const [at, name] of settings.merged.entries()) {
      if ([...tree].some(([each, collections]) => isWithin(each, tenant) && collections.has(name))) continue
      printWarning(`${await source.settings!.placeOf('merged', at)}: the merged collection ${JSON.stringify(name)} has no file. Check the name.`)
    }
  }

  async #readSettings ([path, other]: string[], source: TenantSource): Promise<TenantSettings> {
    if (other !== undefined) this.#fail(other, `the tenant also has ${path}. Remove one of the files.`)
    const file = path === undefined ? null : await this.#unlessInvalid(SourceFile.read(path, printWarning))
    if (file === null) return emptySettings()
    source.settings = file
    const { settings, faults } = await parseSettings(file)
    this.faults.push(...faults)
    return settings
  }

  async #addCollection (
    tenant: string, name: string, path: string, read: () => Promise<CollectionSource | null>
  ): Promise<void> {
    const { tree, sources, unmanaged } = this.folder
    const source = sources.get(tenant)!
    if (unmanaged.covers(tenant, name)) this.#fail(path, `the collection ${JSON.stringify(name)} ${contradiction}`)
    const fault = validateCollectionName(name)
    if (fault !== null) return this.#fail(path, `the collection ${JSON.stringify(name)} ${fault}.`)
    if (source.files.has(name)) return this.#fail(path, `${source.files.get(name)!.path} is the same collection. Merge the files.`)
    const collection = emptyCollection()
    tree.get(tenant)!.set(name, collection)
    const file = await read()
    if (file === null) return
    source.files.set(name, file)
    this.#keyCount += file.members.size
    if (this.#keyCount > keysMax) {
      throw new ExplainedError(`${this.folder.path} has too many keys for the available memory. Apply subfolders one by one.`)
    }
    for (const [key, data] of file.members) {
      // The maximum length is a setting of the node, so only the node can check it.
      const fault = validateKey(key, Infinity)
      if (fault !== null) this.#fail(await file.placeOf(key), `the key ${JSON.stringify(key)} ${fault}.`)
      collection.values.set(key, { key, data })
    }
  }

  async #addSettings (settings: TenantSettings, collections: Collections, source: TenantSource): Promise<void> {
    const { shared, schemas } = settings
    for (const name of new Set([...shared, ...schemas.keys()])) {
      const collection = collections.get(name)
      if (collection === undefined) {
        const place = await source.settings!.placeOf(...schemas.has(name) ? ['schemas', name] : ['shared', shared.indexOf(name)])
        this.#fail(place, `the collection ${JSON.stringify(name)} has no file. Correct the name, or add a file that contains {}`)
        continue
      }
      collection.shared = shared.includes(name)
      collection.schemas = schemas.get(name) ?? new Map()
    }
  }

  #readCollection (path: string, isMerged: boolean): Promise<CollectionSource | null> {
    const file = SourceFile.read(path, printWarning)
    return this.#unlessInvalid<CollectionSource>(isMerged ? file.then(mergedSource) : file)
  }

  async #unlessInvalid<File> (file: Promise<File>): Promise<File | null> {
    try {
      return await file
    } catch (error) {
      if (!(error instanceof ExplainedError)) throw error
      this.faults.push(escapeLine(error.message))
      return null
    }
  }

  #fail (place: string, text: string): void {
    this.faults.push(escapeLine(`${place}: ${text}`))
  }
}
