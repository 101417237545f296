import { ExplainedError } from '../../../lib/explained-error.ts'
import { stringOr } from '../../../model/json/json-text.ts'

/**
 * A JSON value. Strings, numbers, booleans and null are JSON texts, because JavaScript numbers lose digits. Objects are
 * maps, because JavaScript objects change the order of some names.
 */
export type Tree = string | Tree[] | Members
export type Members = Map<string, Tree>

/** Returns JSON text without white space. */
export function jsonOf (tree: Tree): string {
  if (typeof tree === 'string') return tree
  if (Array.isArray(tree)) return `[${tree.map(jsonOf).join()}]`
  return `{${[...tree].map(([name, member]) => `${JSON.stringify(name)}:${jsonOf(member)}`).join()}}`
}

const treeTokens = stringOr(/[[\]{}]|[^[\]{},:]+/)

/**
 * Parses valid JSON text without white space.
 *
 * @throws ExplainedError if an object has the same name twice
 */
export function treeOf (json: string): Tree {
  const tokens = json.matchAll(treeTokens)
  const next = (): string => tokens.next().value![0]
  function read (first: string): Tree {
    if (first === '[') {
      const items: Tree[] = []
      for (let token = next(); token !== ']'; token = next()) items.push(read(token))
      return items
    }
    if (first !== '{') return first
    const members: Members = new Map()
    for (let token = next(); token !== '}'; token = next()) {
      const name = JSON.parse(token) as string
      if (members.has(name)) throw new ExplainedError(`an object has the field ${token} twice. Remove one of them.`)
      members.set(name, read(next()))
    }
    return members
  }
  return read(next())
}

/** Combines objects field by field, at all levels. For other values, the later one wins. Changes no argument. */
export function merge (earlier: Tree | undefined, later: Tree): Tree {
  if (!(earlier instanceof Map && later instanceof Map)) return later
  const members = new Map(earlier)
  for (const [name, member] of later) members.set(name, merge(earlier.get(name), member))
  return members
}
