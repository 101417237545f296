import type { AST } from 'toml-eslint-parser'
import { ExplainedError } from '../../../lib/explained-error.ts'
import { groupBy } from '../../../lib/group-by.ts'
import { LineError } from '../parse/line-error.ts'
import { parseToml, syntaxOf, valueOf } from '../parse/toml.ts'
import { jsonOf, type Members, type Tree } from '../parse/tree.ts'
import { inline, nameOf, pairsOf, tableOf } from '../render/toml.ts'
import { editInline, type Inline, type RenderInline } from './brackets.ts'
import { matchItems, matchNames, nextStep } from './match-items.ts'
import { listSpelling, mapSpelling, type Spelling } from './spelling.ts'
import { indentAt, insertion, lineStart, nextLine, removal, swaps, withComments, type Span, type Splice } from './splice.ts'

/** The lines of a header or a pair. */
interface Statement extends Span {
  /** The length of the path of the header that the statement is or follows. */
  depth: number
  node: AST.TOMLTable | AST.TOMLKeyValue
}

/** A table, an array of tables, or the value of a pair. Its statements can be spread over the file. */
interface Part {
  path: Array<string | number>
  /** Includes those of the children. */
  statements: Statement[]
  children: Map<string | number, Part>
  pair?: AST.TOMLKeyValue
}

export function edit (text: string, wanted: Members): Splice[] {
  return editPart(text, partsOf(text), parseToml(text), wanted)
}

export function commentsOf (text: string): string[] {
  return syntaxOf(text).comments.map(({ range }) => text.slice(...range))
}

export function spellingOf (text: string): Spelling {
  function ofPart ({ pair, children }: Part): Spelling {
    if (pair !== undefined) return ofNode(pair.value)
    const fields = [...children].map(([name, child]): [string, Spelling] => [String(name), ofPart(child)])
    return children.has(0) ? listSpelling(fields.map(([, item]) => item)) : mapSpelling(new Map(fields))
  }
  function ofNode (node: AST.TOMLContentNode): Spelling {
    if (node.type === 'TOMLArray') return listSpelling(node.elements.map(ofNode))
    if (node.type === 'TOMLInlineTable') return ofPairs(node.body, 0)
    const [start, end] = node.range
    return { value: valueOf(node), token: { start, end, text: text.slice(start, end) }, parts: [] }
  }
  /** @param depth the number of names that the dotted keys have in common */
  function ofPairs (pairs: AST.TOMLKeyValue[], depth: number): Spelling {
    if (pairs[0]?.key.keys.length === depth) return ofNode(pairs[0].value)
    const groups = [...groupBy(pairs, (pair) => namesOf(pair)[depth]!)]
    return mapSpelling(new Map(groups.map(([name, group]) => [name, ofPairs(group, depth + 1)])))
  }
  return ofPart(partsOf(text))
}

function partsOf (text: string): Part {
  const root: Part = { path: [], statements: [], children: new Map() }
  function add (path: Part['path'], depth: number, node: Statement['node']): void {
    const end = (node.type === 'TOMLTable' ? node.key : node).range[1]
    const statement = { start: lineStart(text, node.range[0]), end: nextLine(text, end), depth, node }
    let part = root
    root.statements.push(statement)
    for (const name of path) {
      const { children } = part
      part = children.get(name) ?? { path: [...part.path, name], statements: [], children: new Map() }
      children.set(name, part)
      part.statements.push(statement)
    }
    if (node.type === 'TOMLKeyValue') part.pair = node
  }
  for (const node of syntaxOf(text).body[0].body) {
    const header = node.type === 'TOMLTable' ? node.resolvedKey : []
    if (node.type === 'TOMLTable') add(header, header.length, node)
    for (const pair of node.type === 'TOMLTable' ? node.body : [node]) add([...header, ...namesOf(pair)], header.length, pair)
  }
  return root
}

function namesOf ({ key }: AST.TOMLKeyValue): string[] {
  return key.keys.map((part) => part.type === 'TOMLBare' ? part.name : part.value)
}

function editPart (text: string, part: Part, value: Tree, wanted: Tree): Splice[] {
  if (part.pair !== undefined) return editInline(text, inlineOf(part.pair.value, value), wanted, renderInline)
  const children = [...part.children.values()]
  const isTables = Array.isArray(wanted) && wanted.length > 0 && wanted.every((item) => item instanceof Map)
  // The next pass adds the value again, with another type.
  if (typeof wanted === 'string' || (value instanceof Map ? Array.isArray(wanted) : !isTables)) return removalsOf(part)
  const [values, targets] = [[...(value as Members | Tree[]).values()], [...wanted.values()]]
  const names = wanted instanceof Map ? [...wanted.keys()] : []
  const present = [...part.children.keys()] as string[]
  const matches = wanted instanceof Map ? matchNames(present, names) : matchItems(values, wanted)
  const isRoot = part.path.length === 0
  // The order of the keys has no meaning.
  const ordered = isRoot ? matches.toSorted((a, b) => (a ?? Infinity) - (b ?? Infinity)) : matches
  const step = nextStep(children.length, ordered)
  if (step.type === 'move') return move(text, part, step.order)
  const inner = matches.flatMap((index, at) => (
    index === undefined ? [] : editPart(text, children[index]!, values[index]!, targets[at]!)))
  if (inner.length > 0) return inner
  if (step.type === 'remove') return step.indexes.flatMap((index) => removalsOf(children[index]!))
  if (isRoot) return addKeys(text, part, new Map([...wanted as Members].filter(([name]) => !part.children.has(name))))
  // A new field can change the headers, so each pass fills one gap of a table.
  const gaps = [...step.after].slice(0, wanted instanceof Map ? 1 : Infinity)
  return gaps.flatMap(([index, added]) => wanted instanceof Map
    ? addFields(text, part, index, new Map(added.map((at) => [names[at]!, targets[at]!])))
    : addTables(text, part, index, added.map((at) => targets[at] as Members)))
}

function removalsOf ({ statements }: Part): Splice[] {
  return statements.map(({ start, end }) => removal(start, end))
}

function hasHeader ({ path, statements }: Part): boolean {
  return statements.some(({ depth }) => depth >= path.length)
}

function namesIn (path: Part['path']): string[] {
  return path.filter((name) => typeof name === 'string')
}

/** Returns the start of the line of a statement, or of the comments above it. */
function topOf (text: string, { node }: Statement): number {
  return lineStart(text, withComments(text, node.range[0]))
}

function pairsIn (members: Members, path: Part['path'], depth: number, indent = ''): string {
  const prefix = namesIn(path.slice(depth))
  return [...members].map(([name, tree]) => pairsOf(tree, [...prefix, name], 0).replace(/[^\n]+/g, `${indent}$&`)).join('')
}

function addKeys (text: string, { statements }: Part, added: Members): Splice[] {
  const tables = [...added].filter(([, tree]) => tree instanceof Map)
  const pairs = pairsIn(new Map([...added].filter(([, tree]) => !(tree instanceof Map))), [], 0)
  const [first, last] = [statements[0], statements.findLast(({ depth }) => depth === 0)]
  return [
    last === undefined && first !== undefined && pairs !== '' ? insertion(topOf(text, first), `${pairs}\n`) : insertion(last?.end ?? text.length, pairs),
    ...tables.map(([name, tree]) => insertion(text.length, tableOf(tree as Members, [name]))),
  ]
}

/** @param index the child that the fields follow, or -1 */
function addFields (text: string, part: Part, index: number, added: Members): Splice[] {
  const { path, statements } = part
  const children = [...part.children.values()]
  const previous = children[index]
  if (previous !== undefined && hasHeader(previous)) {
    if (![...added.values()].every((tree) => tree instanceof Map)) return removeHeaders(text, part)
    const tables = [...added].map(([name, tree]) => tableOf(tree as Members, [...namesIn(path), name]))
    return [insertion(previous.statements.at(-1)!.end, tables.join(''))]
  }
  const { start, end, depth, node } = previous?.statements.at(-1) ?? statements[0]!
  if (depth > path.length) {
    if (statements.some(({ depth }) => depth === path.length)) return removeHeaders(text, part)
    return [insertion(topOf(text, statements[0]!), `[${nameOf(namesIn(path))}]\n${pairsIn(added, [], 0)}\n`)]
  }
  const at = previous !== undefined || node.type === 'TOMLTable' ? end : topOf(text, statements[0]!)
  return [insertion(at, pairsIn(added, path, depth, indentAt(text, start)))]
}

function addTables (text: string, { path, children }: Part, index: number, added: Members[]): Splice[] {
  const tables = added.map((members) => `[[${nameOf(namesIn(path))}]]\n${pairsIn(members, [], 0)}`).join('\n')
  const { statements } = children.get(Math.max(index, 0))!
  return [index < 0 ? insertion(topOf(text, statements[0]!), `${tables}\n`) : insertion(statements.at(-1)!.end, `\n${tables}`)]
}

function move (text: string, part: Part, order: number[]): Splice[] {
  const children = [...part.children.values()]
  const moved = children.filter((_, index) => order[index] !== index)
  if (moved.some(hasHeader) && !moved.every(({ path, statements }) => statements[0]!.depth >= path.length)) {
    return removeHeaders(text, part)
  }
  const spans = children.map(({ statements }) => ({ start: topOf(text, statements[0]!), end: statements.at(-1)!.end }))
  return swaps(text, spans, order)
}

/**
 * Turns the tables below a part into dotted keys, because no pair of a table can follow the header of its child.
 *
 * @throws ExplainedError for an array of tables, and if the tables are spread over the file
 */
function removeHeaders (text: string, { path, statements }: Part): Splice[] {
  const base = Math.min(statements[0]!.depth, path.length)
  const splices = statements[0]!.depth > base ? [insertion(topOf(text, statements[0]!), `[${nameOf(namesIn(path))}]\n`)] : []
  for (const { start, end, depth, node } of statements) {
    if (node.type !== 'TOMLTable' || depth <= base) continue
    const prefix = node.resolvedKey.slice(base)
    if (prefix.some((name) => typeof name === 'number')) throw new ExplainedError('an array of tables cannot have dotted keys')
    const [name, close] = [nameOf(prefix as string[]), text.indexOf(']', node.key.range[1]) + 1]
    const isEmpty = node.body.length === 0 && !statements.some(({ node: other }) => other.type === 'TOMLTable' &&
      other !== node && node.resolvedKey.every((name, at) => other.resolvedKey[at] === name))
    if (isEmpty) splices.push({ start: node.range[0], end: close, text: `${name} = {}` })
    else splices.push(text.slice(close, end).trim() === '' ? removal(start, end) : removal(node.range[0], text.indexOf('#', close)))
    for (const { range } of node.body) splices.push(insertion(range[0], `${name}.`))
  }
  return splices
}

function inlineOf (node: AST.TOMLContentNode, value: Tree): Inline {
  const [start, end] = node.range
  if (node.type === 'TOMLArray') {
    const items = node.elements.map((item, index) => inlineOf(item, (value as Tree[])[index]!))
    return { start, end, value, items: items.map((node) => ({ ...node, node })) }
  }
  // An inline table with dotted keys is replaced as a whole.
  if (node.type !== 'TOMLInlineTable' || node.body.some(({ key }) => key.keys.length > 1)) return { start, end, value: jsonOf(value), items: [] }
  const items = node.body.map((pair) => {
    const [name] = namesOf(pair) as [string]
    return { start: pair.range[0], end: pair.range[1], name, node: inlineOf(pair.value, (value as Members).get(name)!) }
  })
  return { start, end, value, items }
}

const renderInline: RenderInline = (value, { name, replaced = '' }) => {
  const rendered = inline(value, [])
  if (name !== undefined) return `${nameOf([name])} = ${rendered}`
  const text = rendered.startsWith('"') ? JSON.parse(rendered) as string : null
  if (text === null) return rendered
  if (isDate(replaced) && isDate(text)) return text
  return replaced.startsWith("'") && !/['\p{Cc}]/u.test(text) ? `'${text}'` : rendered
}

/** Returns true for a valid date or time of TOML 1.0. */
function isDate (text: string): boolean {
  if (!/^(\d{4}-\d\d-\d\d|(\d{4}-\d\d-\d\d[Tt ])?\d\d:\d\d:\d\d[\d.:Zz+-]*)$/.test(text)) return false
  try {
    return parseToml(`a = ${text}`).get('a') === JSON.stringify(text)
  } catch (error) {
    if (error instanceof LineError) return false
    throw error
  }
}
