/* Converts between nested fields and keys such as `db.port`. As in `helm --set`, `\.` is a dot inside a name. */
import { groupBy } from '../../../lib/group-by.ts'
import { treeOf, type Members, type Tree } from './tree.ts'

/** Backslashes are doubled only before a dot, so that other keys with backslashes keep their meaning. */
export function keyOfNames (names: string[]): string {
  return names.map((name, at) => name.replace(/\\+|\./g, (text, offset: number) => {
    if (text === '.') return '\\.'
    const next = name[offset + text.length] ?? (at < names.length - 1 ? '.' : '')
    return next === '.' ? text + text : text
  })).join('.')
}

/** The inverse of `keyOfNames`. */
export function namesOfKey (key: string): string[] {
  const names = ['']
  for (const [text] of key.matchAll(/\\+\.?|\.|[^\\.]+/g)) {
    const isDot = text.endsWith('.')
    const isSeparator = isDot && text.length % 2 === 1
    names[names.length - 1] += isDot ? text.slice(0, (text.length - 1) >> 1) + (isSeparator ? '' : '.') : text
    if (isSeparator) names.push('')
  }
  return names
}

export interface FlattenOptions {
  /** Escapes the dots in names. Otherwise they separate levels, as in Spring. */
  keepDots?: boolean | undefined
  /** Receives each key from which `nest` would make other fields. */
  onAmbiguous?: (key: string) => void
}

/**
 * Replaces nested objects by dotted keys: `{"db":{"port":1}}` becomes `{"db.port":1}`. Lists, empty objects and
 * sealed values stay values.
 *
 * @throws Error if two fields get the same key
 */
export function flatten (members: Members, { keepDots = false, onAmbiguous }: FlattenOptions = {}): Members {
  const flat: Members = new Map()
  function add (names: string[], tree: Tree): void {
    if (hasFields(tree) && tree.size > 0) {
      for (const [name, member] of tree) add([...names, name], member)
      return
    }
    const key = keepDots ? keyOfNames(names) : names.join('.')
    if (flat.has(key)) throw new Error(`two fields become the key ${JSON.stringify(key)}. Remove one of them.`)
    if (onAmbiguous !== undefined && key !== keyOfNames(names)) onAmbiguous(key)
    flat.set(key, tree)
  }
  for (const [name, tree] of members) add([name], tree)
  return flat
}

/** Returns true for an object, unless it is a sealed value. */
export function hasFields (tree: Tree | undefined): tree is Members {
  return tree instanceof Map && !tree.has('$sealed')
}

export interface FlatValue {
  key: string
  /** JSON text without white space. */
  json: string
  /** The ancestor that shares the value. Undefined for an own value. */
  from?: string | undefined
}

interface Field {
  key: string
  names: string[]
  /** An object stays JSON text until its fields are needed. */
  tree: Tree
  /** Higher for a nearer tenant. */
  rank: number
}

/**
 * Replaces dotted keys by nested objects. For each field, the nearest tenant decides: its object is combined with the
 * objects of the others, and any other value replaces theirs.
 *
 * @param omitsNull leaves out the fields that are null, except in lists
 * @throws Error if a key has a value and is also the start of another key of the same tenant
 */
export function nest (values: FlatValue[], omitsNull = false): Members {
  function membersOf (fields: Field[], level: number): Members {
    const members: Members = new Map()
    for (const [name, group] of groupBy(fields, ({ names }) => names[level]!)) {
      const tree = valueOf(group, level + 1)
      if (tree !== 'null' || !omitsNull) members.set(name, tree)
    }
    return members
  }
  function valueOf (group: Field[], level: number): Tree {
    const whole = group.filter(({ names }) => names.length === level)
    const parts = group.filter(({ names }) => names.length > level)
    for (const field of whole) assertNoParts(field, parts)
    const nearest = group.reduce((best, field) => field.rank > best.rank ? field : best)
    const isWhole = nearest.names.length === level
    if (isWhole && ((group.length === 1 && !omitsNull) || fieldsIn(nearest) === null)) return nearest.tree
    return membersOf([...whole.flatMap((field) => fieldsIn(field) ?? []), ...parts], level)
  }
  return membersOf(values.map(({ key, json, from }) => (
    { key, names: namesOfKey(key), tree: json, rank: from?.split('/').length ?? Infinity })), 0)
}

function assertNoParts ({ key, tree, rank }: Field, parts: Field[]): void {
  const part = tree === '{}' ? undefined : parts.find((part) => part.rank === rank)
  if (part === undefined) return
  throw new Error(`the key ${JSON.stringify(part.key)} cannot be nested, because ${JSON.stringify(key)} is also a key. Delete one of them.`)
}

/** Returns null unless the value is an object. */
function fieldsIn (field: Field): Field[] | null {
  const tree = typeof field.tree === 'string' && field.tree.startsWith('{') ? treeOf(field.tree) : field.tree
  return hasFields(tree) ? [...tree].map(([name, tree]) => ({ ...field, names: [...field.names, name], tree })) : null
}
