/* Renders new parts of a YAML file in the style of that file. */
import { isScalar, parse, type ParsedNode } from 'yaml'
import { jsonOf, type Members, type Tree } from '../parse/tree.ts'
import { haveSameOldType } from '../parse/yaml-scalar.ts'
import { escapeUnprintable, renderYaml } from '../render/yaml.ts'

export interface Style {
  indent: number
  /** False if the hyphens of a list start in the column of its key. */
  indentSeq: boolean
  blockScalars: boolean
}

export function styleOf (text: string): Style {
  const indent = /^[^\s#-][^\n]*:\n(?:[ \t]*(?:#[^\n]*)?\n)*( +)[^\s#-]/m.exec(text)?.[1]?.length ?? 2
  const list = /^( *)[^\s#-][^\n]*:\n(?:[ \t]*(?:#[^\n]*)?\n)*( *)- /m.exec(text)
  return { indent: Math.max(indent, 2), indentSeq: list === null || list[1] !== list[2], blockScalars: true }
}

/**
 * Returns the lines of a map or a list.
 *
 * @param replaced the earlier value of its only entry
 */
export function blockOf (tree: Members | Tree[], { blockScalars, ...style }: Style, replaced?: ParsedNode): string {
  const json = jsonOf(tree)
  const quoted = quotedLike([...tree.values()][0] ?? [], replaced)
  if (quoted !== null) return `${tree instanceof Map ? 'k:' : '-'} ${quoted}\n`
  // A block scalar that ends with an empty line would also take the empty lines after it.
  return renderYaml(json, { ...style, emptyInLine: true, blockQuote: blockScalars && !json.includes('\\n\\n"') })
}

/** Returns a value in one line. */
export function flowOf (tree: Tree, replaced?: ParsedNode | null): string {
  if (Array.isArray(tree)) return `[${tree.map((item) => flowOf(item)).join(', ')}]`
  if (tree instanceof Map) return `{${[...tree].map(([name, value]) => `${flowOf(JSON.stringify(name))}: ${flowOf(value)}`).join(', ')}}`
  const isPlain = !tree.startsWith('"') || /^"\w[\w./-]*"$/.test(tree)
  return quotedLike(tree, replaced) ?? (isPlain ? renderYaml(`[${tree}]`).slice(2, -1) : doubleQuoted(tree))
}

/** Returns null unless a string replaces a quoted string, or a text such as `on` that has a type in YAML 1.1. */
function quotedLike (tree: Tree, replaced: ParsedNode | null | undefined): string | null {
  if (typeof tree !== 'string' || !tree.startsWith('"') || !isScalar(replaced)) return null
  const [text, quoted] = [JSON.parse(tree) as string, doubleQuoted(tree)]
  if (replaced.type?.startsWith('QUOTE') !== true) {
    const isPlain = replaced.type === 'PLAIN' && replaced.tag === undefined && typeof replaced.value === 'string'
    const keepsType = isPlain && /^\w[\w:. +-]*\w$/.test(text) && haveSameOldType(replaced.source, text)
    return keepsType && !text.includes(': ') && parse(text) === text ? text : null
  }
  const needsEscapes = /\\[^"\\]/.test(quoted.replaceAll('\\\\', ''))
  return replaced.type === 'QUOTE_SINGLE' && !needsEscapes ? `'${text.replaceAll("'", "''")}'` : quoted
}

function doubleQuoted (json: string): string {
  return escapeUnprintable(JSON.stringify(JSON.parse(json)))
}
