import { readdir } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { isTextFile } from '../../../formats/config/file-names.ts'
import type { Path } from '../../../formats/config/parse/locate.ts'
import { splitMembers } from '../../../model/json/envelope.ts'
import { validatePattern } from '../../../model/key-pattern.ts'
import { validateCollectionName, validateTenantName } from '../../../model/names.ts'
import { Problem } from '../../../model/problem.ts'
import { nameOfStem, stemOfFile, tenantStem } from '../file-names.ts'
import { SourceFile } from '../source-file.ts'
import type { UnmanagedNames } from './unmanaged.ts'

type Members = Map<string, Buffer>

/** The content of the file `_tenant`. */
export interface TenantSettings {
  /** The tenant that the folder is meant for. Only the top folder needs it. */
  tenant?: string | undefined
  ring: boolean
  /** Names of collections. */
  shared: string[]
  /** Names of collections with one key for each nested field, also in the folders below. */
  merged: string[]
  /** JSON texts by collection and key pattern. */
  schemas: Map<string, Map<string, Buffer>>
  /** Names of collections and child tenants by their file names, if a file name cannot contain the name. */
  names: Map<string, string>
  unmanaged?: UnmanagedNames | undefined
}

const unmanagedRule = '"unmanaged" must have lists of names, such as {"tenants": ["locks"], "collections": ["flags"]}.'

export function emptySettings (): TenantSettings {
  return { ring: false, shared: [], merged: [], schemas: new Map(), names: new Map() }
}

/** Returns the valid parts of a file, and an error with the line for each other part. */
export async function parseSettings (file: SourceFile): Promise<{ settings: TenantSettings, faults: string[] }> {
  const settings = emptySettings()
  const faults: Array<[Path, string]> = []
  function membersOf (json: Buffer, ...path: Path): Map<string, Buffer> {
    try {
      const members = splitMembers(json)
      if (members !== null) return members
    } catch (error) {
      if (!(error instanceof Problem)) throw error
    }
    faults.push([path, `${JSON.stringify(path.at(-1))} must be an object with unique fields.`])
    return new Map()
  }
  function unmanagedOf (json: Buffer): UnmanagedNames {
    const unmanaged: UnmanagedNames = { tenants: [], collections: [] }
    for (const [kind, list] of membersOf(json, 'unmanaged')) {
      const names: unknown = JSON.parse(list.toString())
      if ((kind !== 'tenants' && kind !== 'collections') || !isNameList(names)) {
        faults.push([['unmanaged', kind], unmanagedRule])
        continue
      }
      unmanaged[kind] = names.map((name) => name.normalize('NFC'))
      for (const [at, name] of unmanaged[kind].entries()) {
        const fault = kind === 'tenants' ? validateChildName(name) : validateCollectionName(name)
        if (fault !== null) faults.push([['unmanaged', kind, at], `the name ${JSON.stringify(name)} ${fault}.`])
      }
    }
    return unmanaged
  }
  for (const [field, json] of file.members) {
    const value: unknown = JSON.parse(json.toString())
    if (field === 'tenant') {
      if (typeof value === 'string') settings.tenant = value
      else faults.push([[field], '"tenant" must be the name of a tenant.'])
    } else if (field === 'ring') {
      if (typeof value === 'boolean') settings.ring = value
      else faults.push([[field], '"ring" must be true or false.'])
    } else if (field === 'shared' || field === 'merged') {
      if (isNameList(value)) settings[field] = field === 'merged' ? value.map((name) => name.normalize('NFC')) : value
      else faults.push([[field], `"${field}" must be a list of collections, such as ["config"].`])
    } else if (field === 'schemas') {
      for (const [name, schemas] of membersOf(json, field)) settings.schemas.set(name, membersOf(schemas, field, name))
    } else if (field === 'names') {
      for (const [stem, name] of membersOf(json, field)) settings.names.set(stem, String(JSON.parse(name.toString())))
    } else if (field === 'unmanaged') {
      if (json.toString().startsWith('{')) settings.unmanaged = unmanagedOf(json)
      else faults.push([[field], unmanagedRule])
    } else {
      faults.push([[field], `unknown field ${JSON.stringify(field)}. The fields are tenant, ring, shared, merged, schemas, names and unmanaged.`])
    }
  }
  for (const [name, schemas] of settings.schemas) {
    for (const [pattern, schema] of schemas) {
      const path = ['schemas', name, pattern]
      const fault = validatePattern(pattern)
      if (fault !== null) faults.push([path, `the key pattern ${fault}.`])
      if (!/^(\{|true|false)/.test(schema.toString())) faults.push([path, `the schema for the keys ${JSON.stringify(pattern)} must be an object.`])
    }
  }
  return { settings, faults: await Promise.all(faults.map(async ([path, text]) => `${await file.placeOf(...path)}: ${text}`)) }
}

function isNameList (value: unknown): value is string[] {
  return Array.isArray(value) && value.every((name) => typeof name === 'string')
}

/** A path is not allowed, because an `apply` of the subfolder would not see it. */
function validateChildName (name: string): string | null {
  if (name.includes('/')) return `must not contain a slash. Name a tenant in the file ${tenantStem} of its parent`
  return validateTenantName(`parent/${name}`)
}

/** Returns the members of the file. Leaves out empty fields. */
export function renderSettings ({ tenant, ring, shared, merged, schemas, names, unmanaged }: TenantSettings): Members {
  const lists = Object.entries(unmanaged ?? {}).filter(([, list]) => list.length > 0)
  const objectOf = (members: Array<[string, Buffer | string]>): string => (
    `{${members.map(([name, json]) => `${JSON.stringify(name)}:${json.toString()}`).join()}}`)
  const fields = {
    tenant: JSON.stringify(tenant ?? ''),
    ring: String(ring),
    shared: JSON.stringify(shared),
    merged: JSON.stringify(merged),
    schemas: objectOf([...schemas].map(([name, patterns]) => [name, objectOf([...patterns])])),
    names: JSON.stringify(Object.fromEntries(names)),
    unmanaged: JSON.stringify(Object.fromEntries(lists)),
  }
  const filled = Object.entries(fields).filter(([, json]) => !['""', 'false', '[]', '{}'].includes(json))
  return new Map(filled.map(([field, json]) => [field, Buffer.from(json)]))
}

/** Returns the tenant that a folder is meant for, from its own file `_tenant` or the nearest one above it. */
export async function intendedTenant (folder: string): Promise<string | undefined> {
  const path = resolve(folder)
  const { tenant } = await settingsIn(path)
  if (tenant !== undefined || path === dirname(path)) return tenant
  const parent = await intendedTenant(dirname(path))
  if (parent === undefined) return undefined
  const stem = basename(path).normalize('NFC')
  return `${parent}/${(await settingsIn(dirname(path))).names.get(stem) ?? nameOfStem(stem)}`
}

/** Returns the field `merged` of the folders above this one, so that a subfolder alone gives the same keys. */
export async function mergedAbove (folder: string): Promise<string[]> {
  const path = resolve(folder)
  // The caller reports the errors of the folder itself.
  const { tenant } = await settingsIn(path).catch(emptySettings)
  if (tenant?.includes('/') === false || path === dirname(path)) return []
  return [...await mergedAbove(dirname(path)), ...(await settingsIn(dirname(path))).merged]
}

async function settingsIn (folder: string): Promise<TenantSettings> {
  // The user may not be allowed to list a folder above the tree.
  const names = await readdir(folder).catch((error: NodeJS.ErrnoException) => {
    if (['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM'].includes(error.code ?? '')) return []
    throw error
  })
  const name = names.find((name) => !isTextFile(name) && stemOfFile(name) === tenantStem)
  if (name === undefined) return emptySettings()
  const { settings, faults } = await parseSettings(await SourceFile.read(join(folder, name), () => {}))
  if (faults.length > 0) throw new ExplainedError(faults.join('\n'))
  return settings
}
