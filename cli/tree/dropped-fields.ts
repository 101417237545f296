/* An override replaces the whole value of its key. People who know Helm or Spring expect that objects are merged. */
import { shortList } from '../../lib/amounts.ts'
import { groupBy } from '../../lib/group-by.ts'
import { keyOfNames } from '../../formats/config/parse/dotted-keys.ts'
import { seesAllOf } from '../../model/lineage.ts'
import { parentOf } from '../../model/names.ts'
import { isSealed } from '../../model/sealed/format.ts'
import type { Finding } from '../../presentation/value-faults.ts'
import type { StreamCall } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import { readAncestors } from './read-ancestors.ts'
import { emptyCollection, Tree } from './tree.ts'

type KeyName = Pick<Finding, 'tenant' | 'collection' | 'key'>
type Fields = Record<string, unknown>

/** Limit for the names in one finding. */
const fieldsMax = 1000

/**
 * Finds the inherited fields that a new or changed override lacks, and those that an unchanged one starts to hide.
 *
 * @param top the tenant that contains the changes
 * @param current its own values and those of its descendants. Without them, only the written overrides are checked.
 */
export async function findDroppedFields (
  send: StreamCall, top: string, changes: Change[], current = new Tree()
): Promise<Finding[]> {
  const affected = changes.filter(({ type, data, shared }) => type === 'delete' || shared !== undefined || isObject(data))
  const collections = new Set(affected.map(({ collection }) => collection!))
  if (collections.size === 0) return []
  const ancestors = await readAncestors(send, top, collections)
  const before = joined([ancestors, current], collections)
  const after = joined([before], collections)
  for (const change of changes) write(after, change)
  const written = groupBy(changes.filter(({ type }) => type === 'put'), idOf)
  const findings: Finding[] = []
  for (const name of keysIn(after)) {
    if (!collections.has(name.collection)) continue
    const isWritten = written.has(idOf(name))
    if (!isWritten && !current.has(name.tenant)) continue
    const dropped = droppedAt(after, name)
    const known = new Set(isWritten || dropped.length === 0 ? [] : droppedAt(before, name))
    const fields = dropped.filter((field) => !known.has(field))
    if (fields.length === 0) continue
    const type = isWritten ? 'dropped-fields' : 'hidden-fields'
    findings.push({ type, ...name, detail: shortList(fields), fields: fields.slice(0, fieldsMax) })
  }
  return findings
}

function idOf ({ tenant, collection, key }: Partial<KeyName>): string {
  return JSON.stringify([tenant, collection, key])
}

export function isObject (json: Buffer | undefined): json is Buffer {
  return json?.[0] === 0x7b && !isSealed(json)
}

/** Returns a copy of some collections. */
function joined (trees: Tree[], names: Set<string>): Tree {
  const copy = new Tree()
  for (const tree of trees) {
    for (const ring of tree.rings) copy.rings.add(ring)
    for (const [tenant, collections] of tree) {
      const chosen = [...collections].filter(([name]) => names.has(name))
      copy.set(tenant, new Map(chosen.map(([name, each]) => [name, { ...each, values: new Map(each.values) }])))
    }
  }
  return copy
}

function write (tree: Tree, { type, tenant, collection, key, data, ring, shared }: Change): void {
  if (ring) tree.rings.add(tenant)
  if (collection === undefined) return
  const content = tree.add(tenant, collection)
  content.shared = shared ?? content.shared
  if (type === 'put') content.values.set(key!, { key: key!, data: data! })
  if (type === 'delete') content.values.delete(key!)
}

function * keysIn (tree: Tree): Generator<KeyName> {
  for (const [tenant, collections] of tree) {
    for (const [collection, { values }] of collections) {
      for (const key of values.keys()) yield { tenant, collection, key }
    }
  }
}

function droppedAt (tree: Tree, { tenant, collection, key }: KeyName): string[] {
  const own = tree.get(tenant)?.get(collection)?.values.get(key)?.data
  if (!isObject(own)) return []
  for (let owner = parentOf(tenant); owner !== ''; owner = parentOf(owner)) {
    const { values, shared } = tree.get(owner)?.get(collection) ?? emptyCollection()
    const inherited = values.get(key)?.data
    if (inherited === undefined || !(shared || seesAllOf(tenant, owner, (name) => tree.rings.has(name)))) continue
    return isObject(inherited) ? missingFields(JSON.parse(inherited.toString()), JSON.parse(own.toString())) : []
  }
  return []
}

/** Names a missing object once. A list, a null or another value in its place is on purpose. */
function missingFields (inherited: Fields, own: Fields): string[] {
  const missing: string[] = []
  // The loop also visits the pairs that it adds.
  const pairs = [{ names: [] as string[], inherited, own }]
  for (const { names, inherited, own } of pairs) {
    for (const [name, value] of Object.entries(inherited)) {
      const [path, ownValue] = [[...names, name], own[name]]
      if (!Object.hasOwn(own, name)) missing.push(keyOfNames(path))
      else if (isFields(value) && isFields(ownValue)) pairs.push({ names: path, inherited: value, own: ownValue })
    }
  }
  return missing
}

function isFields (value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !('$sealed' in value)
}
