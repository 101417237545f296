import { existsSync } from 'node:fs'
import { mkdir, realpath, rm, rmdir, stat, writeFile } from 'node:fs/promises'
import { dirname, extname, join, relative, resolve } from 'node:path'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isTextFile } from '../../../formats/config/file-names.ts'
import { renderFile } from '../../../formats/config/render/render.ts'
import { parentOf } from '../../../model/names.ts'
import { formatOf, toMembers } from '../files/format.ts'
import { listFolder } from '../files/list-folder.ts'
import { writeNewFolder, type FolderFile } from '../files/write-files.ts'
import { isTemporary } from '../terminal/expiry.ts'
import { nameOfStem, stemOfFile, stemsOf, tenantStem } from './file-names.ts'
import { SourceFile } from './source-file.ts'
import { intendedTenant, renderSettings } from './tenant-file.ts'
import { isSameJson, type Collection, type Tree } from './tree.ts'

type Members = Map<string, Buffer>

interface WantedFile {
  /** The path in the folder, without the extension. */
  stem: string
  members: Members
  /** Keys that expire. An existing file keeps its values for them. */
  temporary?: string[]
  /** True if the file says nothing that the other files do not say. */
  isOptional?: boolean
}

/**
 * Makes a folder equal to a tree. Files that already have the data keep their comments, and other files keep their
 * format if it can contain the data. Files that `readFolder` ignores stay.
 *
 * @param format the format of new files
 * @returns the paths of the removed files
 * @throws ExplainedError; any error of the file system
 */
export async function writeFolder (folder: string, tree: Tree, format: 'json' | 'yaml'): Promise<string[]> {
  const [top] = [...tree.keys()] as [string]
  const isNew = !existsSync(folder)
  const intended = await intendedTenant(folder)
  const stale = new Set(isNew ? [] : await listOwnFiles(folder))
  if (stale.size > 0 && intended !== top) {
    throw new ExplainedError(`${folder} has files that the export would replace or remove, such as ${[...stale][0]}. ` +
      `Choose another folder. If this one is meant for ${top}, set the field "tenant" in its file ${tenantStem}.yaml.`)
  }
  const existing = new Map([...stale].map((path) => [stemOfFile(path), path]))
  const writes: FolderFile[] = []
  for (const { stem, members, temporary = [], isOptional } of filesOf(tree)) {
    const path = existing.get(stem)
    const old = path === undefined ? null : await readMembers(join(folder, path))
    if (isOptional && path === undefined) continue
    for (const key of temporary) if (old?.has(key)) members.set(key, old.get(key)!)
    // Only the top folder of a larger tree names its tenant.
    if (stem === tenantStem && intended === top && !old?.has('tenant')) members.delete('tenant')
    if (old !== null && isSameMembers(old, members)) {
      stale.delete(path!)
      continue
    }
    const file = await render(stem, members, [...path === undefined ? [] : [extname(path)], `.${format}`])
    if (file.path === path) stale.delete(path)
    writes.push(file)
  }
  if (isNew) {
    await writeNewFolder(resolve(folder), writes)
    return []
  }
  // Removals come first, because a new name can differ from an old one only in case.
  for (const path of stale) await remove(folder, path)
  for (const { path, content } of writes) {
    await mkdir(dirname(join(folder, path)), { recursive: true })
    await writeFile(join(folder, path), content, { mode: 0o600 })
  }
  return [...stale].map((path) => join(folder, path))
}

/** Returns the files that `readFolder` would read, relative to the folder. */
async function listOwnFiles (folder: string): Promise<string[]> {
  if (!(await stat(folder)).isDirectory()) throw new ExplainedError(`${folder} is not a folder. Choose another path.`, 2)
  const { files } = listFolder(folder)
  const paths = files.filter((file) => !isTextFile(file)).map((file) => relative(folder, file))
  const location = await realpath(folder)
  for (const path of paths) {
    if (await realpath(join(folder, path)) === join(location, path)) continue
    throw new ExplainedError(`${join(folder, path)} is reached through a link, so the export could change other files. Export to a new folder.`)
  }
  return paths
}

function * filesOf (tree: Tree): Generator<WantedFile> {
  const [top] = [...tree.keys()] as [string]
  const children = new Map([...tree.keys()].map((tenant) => [tenant, [] as string[]]))
  for (const tenant of tree.keys()) children.get(parentOf(tenant))?.push(tenant.slice(parentOf(tenant).length + 1))
  const folders = new Map([[top, '']])
  for (const [tenant, collections] of tree) {
    const folder = folders.get(tenant)!
    const fileStems = stemsOf([...collections.keys()])
    const folderStems = stemsOf(children.get(tenant)!)
    for (const [name, stem] of folderStems) folders.set(`${tenant}/${name}`, join(folder, stem))
    const shortened = [...fileStems, ...folderStems].filter(([name, stem]) => nameOfStem(stem) !== name)
    const withSchemas = [...collections].filter(([, { schemas }]) => schemas.size > 0)
    const members = renderSettings({
      tenant: tenant === top ? top : undefined,
      ring: tree.rings.has(tenant),
      shared: [...collections].filter(([, { shared }]) => shared).map(([name]) => name),
      schemas: new Map(withSchemas.map(([name, { schemas }]) => [name, schemas])),
      names: new Map(shortened.map(([name, stem]) => [stem.normalize('NFC'), name])),
    })
    const hasOtherFiles = fileStems.size + folderStems.size > 0
    yield { stem: join(folder, tenantStem), members, isOptional: members.size === 0 && hasOtherFiles }
    for (const [name, collection] of collections) yield fileOf(join(folder, fileStems.get(name)!), collection)
  }
}

function fileOf (stem: string, collection: Collection): WantedFile {
  const values = [...collection.values.values()]
  const members = new Map(values.filter((value) => !isTemporary(value)).map(({ key, data }) => [key, data]))
  return { stem, members, temporary: values.filter(isTemporary).map(({ key }) => key) }
}

/** Returns null for an invalid file. */
async function readMembers (path: string): Promise<Members | null> {
  try {
    return (await SourceFile.read(path, () => {})).members
  } catch (error) {
    if (error instanceof ExplainedError) return null
    throw error
  }
}

/** Uses the first extension whose format gives back the same data. JSON always does. */
async function render (stem: string, members: Members, extensions: string[]): Promise<FolderFile> {
  for (const extension of extensions) {
    const path = stem + extension
    try {
      const content = await textOf(path, members)
      const read = await toMembers(Buffer.from(content), formatOf(path)!, path, { warn: () => {} })
      if (read !== null && isSameMembers(read, members)) return { path, content }
    } catch {
      // The format cannot contain the data, such as a null in TOML or a duplicate field in YAML.
    }
  }
  return { path: `${stem}.json`, content: await textOf(`${stem}.json`, members) }
}

async function textOf (path: string, members: Members): Promise<string> {
  const values = [...members].map(([key, data]) => ({ key, data }))
  let text = ''
  for await (const part of renderFile(values, formatOf(path)!, { warn: () => {} })) text += part
  return text
}

function isSameMembers (a: Members, b: Members): boolean {
  return a.size === b.size && [...a].every(([name, json]) => b.has(name) && isSameJson(json, b.get(name)!))
}

/** Also removes the subfolders that become empty. */
async function remove (folder: string, path: string): Promise<void> {
  await rm(join(folder, path))
  for (let parent = dirname(path); parent !== '.'; parent = dirname(parent)) {
    await rmdir(join(folder, parent)).catch(() => {})
  }
}
