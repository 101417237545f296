import { isAlias, isScalar, isSeq, type Alias, type ParsedNode, type Scalar } from 'yaml'
import { textOf } from '../parse/yaml-scalar.ts'
import { listSpelling, mapSpelling, type Spelling, type Token } from './spelling.ts'

/** Matches a scalar without quotes that cannot be inside brackets. */
const blockOnly = /^(?!['"]|!!).*[,[\]{}]/

/** Resolves aliases and merge keys. The document must be valid. */
export function readSpelling (text: string, root: ParsedNode | null): Spelling {
  const anchors = new Map<string, Spelling>()
  function read (node: ParsedNode | null, isInFlow: boolean): Spelling {
    if (node === null) return { value: 'null', parts: [] }
    if (isAlias(node)) return anchors.get(node.source) ?? { value: '*', parts: [] }
    const spelling = contentOf(node, isInFlow)
    if (node.anchor !== undefined) anchors.set(node.anchor, spelling)
    return spelling
  }
  function contentOf (node: Exclude<ParsedNode, Alias>, isInFlow: boolean): Spelling {
    if (isScalar(node)) {
      const value = typeof node.value === 'string' ? JSON.stringify(node.value) : textOf(node)
      return { value, token: tokenOf(text, node, isInFlow), parts: [] }
    }
    const isFlow = isInFlow || node.flow === true
    if (isSeq(node)) return listSpelling(node.items.map((item) => read(item, isFlow)))
    const fields = new Map<string, Spelling>()
    for (const { key, value } of node.items) {
      if (isScalar(key) && typeof key.value === 'symbol') {
        addMerged(fields, read(value, isFlow))
      } else {
        const { value: name, token } = read(key, isFlow)
        fields.set(String(name).startsWith('"') ? JSON.parse(String(name)) : name, { ...read(value, isFlow), key: token })
      }
    }
    return mapSpelling(fields)
  }
  return read(root, false)
}

function addMerged (fields: Map<string, Spelling>, merged: Spelling): void {
  for (const { value, parts } of Array.isArray(merged.value) ? merged.parts : [merged]) {
    const names = value instanceof Map ? [...value.keys()] : []
    for (const [at, name] of names.entries()) if (!fields.has(name)) fields.set(name, parts[at]!)
  }
}

/** A text with several lines depends on its indentation. All readers take it for a string. */
function tokenOf (text: string, { range, tag }: Scalar.Parsed, isInFlow: boolean): Token | undefined {
  const [end, prefix] = [range[1], tag === undefined ? '' : `${tag.replace('tag:yaml.org,2002:', '!!')} `]
  const start = range[0] - prefix.length
  const source = text.slice(start, end)
  if (end === range[0] || source.includes('\n') || !source.startsWith(prefix)) return undefined
  return { start, end, text: source, forbidden: isInFlow ? blockOnly : undefined }
}
