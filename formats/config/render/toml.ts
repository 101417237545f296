import { ExplainedError } from '../../../lib/explained-error.ts'
import type { Members, Tree } from '../parse/tree.ts'

/**
 * Returns a TOML 1.0 file. The fields of each value keep their order, so that an import finds no difference.
 *
 * @throws ExplainedError if TOML has no such value
 */
export function renderToml (members: Members): string {
  // The order of the keys has no meaning, so all objects can become tables.
  const sorted = [...members].sort(([, a], [, b]) => Number(a instanceof Map) - Number(b instanceof Map))
  return tableOf(new Map(sorted), []).trimStart()
}

export function tableOf (members: Members, path: string[]): string {
  // A header ends the table, so objects before the last other value get dotted keys.
  const lastPair = [...members.values()].findLastIndex((tree) => !(tree instanceof Map))
  const hasHeader = path.length > 0 && (lastPair >= 0 || members.size === 0)
  return (hasHeader ? `\n[${nameOf(path)}]\n` : '') + [...members].map(([name, tree], index) => (
    index <= lastPair ? pairsOf(tree, [...path, name], path.length) : tableOf(tree as Members, [...path, name]))).join('')
}

/** @param depth number of names of the path that are in the header */
export function pairsOf (tree: Tree, path: string[], depth: number): string {
  if (!(tree instanceof Map) || tree.size === 0) return `${nameOf(path.slice(depth))} = ${inline(tree, path)}\n`
  return [...tree].map(([name, member]) => pairsOf(member, [...path, name], depth)).join('')
}

export function inline (tree: Tree, path: string[]): string {
  if (Array.isArray(tree)) return `[${tree.map((item) => inline(item, path)).join(', ')}]`
  if (tree instanceof Map) return `{${[...tree].map(([name, member]) => `${nameOf([name])} = ${inline(member, [...path, name])}`).join(', ')}}`
  if (tree === 'null') refuse(path, 'null')
  if (/^-?\d+$/.test(tree) && BigInt.asIntN(64, BigInt(tree)) !== BigInt(tree)) refuse(path, 'an integer of more than 64 bits')
  return tree.startsWith('"') ? quote(JSON.parse(tree) as string, path) : tree
}

export function nameOf (path: string[]): string {
  return path.map((name) => /^[\w-]+$/.test(name) ? name : quote(name, path)).join('.')
}

function quote (text: string, path: string[]): string {
  if (/\p{Surrogate}/u.test(text)) refuse(path, 'invalid Unicode')
  return JSON.stringify(text).replaceAll('\x7f', '\\u007f')
}

function refuse (path: string[], content: string): never {
  throw new ExplainedError(`${JSON.stringify(path.join('.'))} contains ${content}, which is not possible in TOML. Use a .json or .yaml file.`)
}
