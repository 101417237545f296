import { basename, join } from 'node:path'
import { groupBy } from '../../../lib/group-by.ts'
import { parentOf } from '../../../model/names.ts'
import { nameOf as nameOfItem } from '../../api/item.ts'
import { isTemporary } from '../../terminal/expiry.ts'
import { nameOfStem, stemOfFile, stemsOf, tenantStem } from '../file-names.ts'
import { fieldsOfKeys, keysOfFields } from '../folder/merged-file.ts'
import type { Members, OldFile } from './old-file.ts'
import { isMergedIn, type OldTenant } from './old-folder.ts'
import { emptySettings, renderSettings, type TenantSettings } from '../folder/tenant-file.ts'
import type { Collection, Collections, Tree } from '../tree.ts'

export interface WantedFile {
  /** The path without the extension. */
  stem: string
  /** Those of the old file come first, in its order. */
  members: Members
  old: OldFile | undefined
  /** The keys of a merged collection that the file gives in another form, such as an object that `put` has stored. */
  reshaped?: string[]
}

/**
 * Returns the files of a tree. Existing files and folders keep their names.
 *
 * @param existing the files and folders that stay, by tenant
 * @param options.namesTop true if the top folder must name its tenant
 * @param options.above the result of `mergedAbove`
 */
export async function * wantedFiles (
  folder: string, tree: Tree, existing: Map<string, OldTenant>,
  { namesTop, above }: { namesTop: boolean, above: string[] }
): AsyncGenerator<WantedFile> {
  const [top, ...descendants] = [...tree.keys()] as [string, ...string[]]
  const children = groupBy(descendants, parentOf)
  const oldChildren = groupBy([...existing].filter(([tenant]) => tenant !== top), ([tenant]) => parentOf(tenant))
  const paths = new Map([[top, folder]])
  for (const [tenant, collections] of tree) {
    const [path, old] = [paths.get(tenant)!, existing.get(tenant)]
    const nameOf = (child: string): string => child.slice(tenant.length + 1)
    const oldFiles = [...old?.files ?? []].map(([name, { path }]): Stem => [name, stemOfFile(basename(path))])
    const oldFolders = (oldChildren.get(tenant) ?? []).map(([child, { path }]): Stem => [nameOf(child), basename(path)])
    // The field `names` applies to files and to folders.
    const renamed = [...oldFiles, ...oldFolders].filter(isRenamed)
    const files = withNewStems(oldFiles, [...collections.keys()], renamed)
    const folders = withNewStems(oldFolders, (children.get(tenant) ?? []).map(nameOf), renamed)
    for (const [name, stem] of folders) paths.set(`${tenant}/${name}`, join(path, stem))
    const members = settingsOf(old, collections, {
      tenant: tenant === top && namesTop ? top : undefined,
      ring: tree.rings.has(tenant),
      names: new Map([...files, ...folders].filter(isRenamed).map(([name, stem]) => [stem.normalize('NFC'), name])),
    })
    // Git omits an empty folder.
    if (members.size > 0 || files.size + folders.size === 0 || old?.settingsFile !== undefined) {
      yield { stem: join(path, tenantStem), members, old: old?.settingsFile }
    }
    for (const [name, collection] of collections) {
      const file = old?.files.get(name)
      const members = valuesOf(collection, await file?.readKeys())
      const wanted = { stem: join(path, files.get(name)!), members, old: file }
      yield isMergedIn(existing, above, tenant, name) ? await nested(wanted, nameOfItem(tenant, name)) : wanted
    }
  }
}

async function nested ({ stem, members: keys, old }: WantedFile, collectionName: string): Promise<WantedFile> {
  const members = fieldsOfKeys(keys, old?.members, collectionName)
  const again = await keysOfFields(members, stem)
  return { stem, members, old, reshaped: [...keys.keys()].filter((key) => !again.has(key)) }
}

type Stem = [name: string, stem: string]

function isRenamed ([name, stem]: Stem): boolean {
  return nameOfStem(stem.normalize('NFC')) !== name
}

function withNewStems (existing: Stem[], names: string[], renamed: Stem[]): Map<string, string> {
  const stems = new Map(existing)
  const added = names.filter((name) => !stems.has(name))
  const taken = [...existing, ...renamed].map(([, stem]) => nameOfStem(stem))
  const fresh = stemsOf([...added, ...taken])
  for (const name of added) stems.set(name, fresh.get(name)!)
  return stems
}

/** An existing file keeps its values for the keys that expire. */
function valuesOf ({ values }: Collection, old: Members | null | undefined): Members {
  const members = [...values.values()].flatMap((value): Array<[string, Buffer]> => {
    const data = isTemporary(value) ? old?.get(value.key) : value.data
    return data === undefined ? [] : [[value.key, data]]
  })
  return inOrderOf(old?.keys() ?? [], new Map(members))
}

/** Returns the members of the file `_tenant`. A field whose meaning stays the same keeps its text. */
function settingsOf (
  old: OldTenant | undefined, collections: Collections, given: Pick<TenantSettings, 'tenant' | 'ring' | 'names'>
): Members {
  const before = old?.settings ?? emptySettings()
  // A file that only the folder has keeps its settings.
  const isLocal = (name: string): boolean => !collections.has(name) && old?.files.has(name) === true
  const all = [...collections.keys()]
  const schemas = new Map([...before.schemas].filter(([name]) => isLocal(name)))
  for (const [name, { schemas: patterns }] of collections) {
    const earlier = before.schemas.get(name)
    if (patterns.size > 0 || earlier?.size === 0) schemas.set(name, inOrderOf(earlier?.keys() ?? [], patterns))
  }
  const [from, to] = [renderSettings(before), renderSettings({
    ...before,
    tenant: before.tenant ?? given.tenant,
    ring: given.ring,
    shared: [...before.shared, ...all.filter((name) => !before.shared.includes(name))]
      .filter((name) => isLocal(name) || collections.get(name)?.shared === true),
    schemas: inOrderOf(before.schemas.keys(), schemas),
    names: inOrderOf(before.names.keys(), given.names),
  })]
  const members = new Map(old?.settingsFile?.members)
  for (const field of from.keys()) if (!to.has(field)) members.delete(field)
  for (const [field, json] of to) if (from.get(field)?.equals(json) !== true) members.set(field, json)
  return members
}

function inOrderOf<Item> (names: Iterable<string>, items: Map<string, Item>): Map<string, Item> {
  const first = [...names].filter((name) => items.has(name))
  return new Map([...first, ...items.keys()].map((name) => [name, items.get(name)!]))
}
