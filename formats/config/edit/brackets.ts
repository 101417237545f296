/* Edits lists and objects that have brackets and commas: JSON, inline values of TOML, and the flow style of YAML. */
import type { Tree } from '../parse/tree.ts'
import { isSameTree, matchItems, matchNames, nextStep, type Step } from './match-items.ts'
import { indentAt, insertion, removal, skip, startsLine, swaps, withComments, type Span, type Splice } from './splice.ts'

/** A value in a text. */
export interface Inline extends Span {
  value: Tree
  /** The span of an item includes its name. */
  items: Array<Span & { name?: string, node: Inline }>
}

/**
 * Returns the text of a value, or of a field if it gets a name.
 *
 * @param indent the indentation of the line
 * @param replaced the text of the earlier value, whose quotes the result should keep
 */
export type RenderInline = (
  value: Tree, place: { indent: string, name?: string | undefined, replaced?: string }
) => string

/** Returns the next splices that bring a value closer to the wanted one. */
export function editInline (text: string, node: Inline, wanted: Tree, render: RenderInline): Splice[] {
  const { start, end, value, items } = node
  if (isSameTree(value, wanted)) return []
  const isContainer = typeof value !== 'string' && typeof wanted !== 'string' && Array.isArray(value) === Array.isArray(wanted)
  if (!isContainer || (items.length === 0 && text.slice(start + 1, end - 1).trim() === '')) {
    return [{ start, end, text: render(wanted, { indent: indentAt(text, start), replaced: text.slice(start, end) }) }]
  }
  const names = wanted instanceof Map ? [...wanted.keys()] : []
  const values = [...wanted.values()]
  const matches = wanted instanceof Map
    ? matchNames(items.map(({ name }) => name!), names)
    : matchItems(items.map(({ node }) => node.value), wanted)
  const step = nextStep(items.length, matches)
  const inner = step.type === 'move'
    ? []
    : matches.flatMap((index, at) => (
      index === undefined ? [] : editInline(text, items[index]!.node, values[at]!, render)))
  const indent = indentAt(text, items[0]?.start ?? start)
  return inner.concat(editBrackets(text, node, items, step, (at) => render(values[at]!, { indent, name: names[at] })))
}

/**
 * Moves, inserts or removes items.
 *
 * @param brackets includes both brackets
 * @param render returns the text of the wanted item with an index
 */
export function editBrackets (
  text: string, brackets: Span, spans: Span[], step: Step, render: (at: number) => string
): Splice[] {
  const items = spans.map((span) => itemOf(text, span))
  switch (step.type) {
    case 'move': return move(text, items, step.order)
    case 'insert': return [...step.after].flatMap(([index, added]) => insert(text, brackets, items, index, added.map(render)))
    case 'remove': return step.indexes.length === 0 ? [] : remove(text, brackets, items, step.indexes)
  }
}

interface Item extends Span {
  /** The offset of the comma after the item. */
  comma: number | undefined
  /** The rest of the last line, after the comma. Undefined if the item shares a line with another token. */
  rest: Span | undefined
}

const gap = /(?:\s|#[^\n]*|\/\/[^\n]*|\/\*[^]*?\*\/)*/y
const gapInLine = /(?:[ \t]|#[^\n]*|\/\/[^\n]*|\/\*[^\n]*?\*\/)*/y

function itemOf (text: string, { start, end }: Span): Item {
  const next = skip(gap, text, end)
  const comma = text[next] === ',' ? next : undefined
  const restStart = comma === undefined ? end : comma + 1
  const restEnd = skip(gapInLine, text, restStart)
  return { start, end, comma, rest: startsLine(text, start) && text[restEnd] === '\n' ? { start: restStart, end: restEnd } : undefined }
}

function move (text: string, items: Item[], order: number[]): Splice[] {
  if (items.some(({ rest }) => rest === undefined)) return swaps(text, items, order)
  const commented = items.map(({ start, end }) => ({ start: withComments(text, start), end }))
  return swaps(text, commented, order).concat(swaps(text, items.map(({ rest }) => rest!), order))
}

function insert (text: string, brackets: Span, items: Item[], index: number, added: string[]): Splice[] {
  const item = items[Math.max(index, 0)]
  if (item === undefined) return [insertion(brackets.start + 1, `${added.join(', ')} `)]
  const indent = indentAt(text, item.start)
  const isTight = items.length > 1 && text.slice(items[0]!.end, items[1]!.start) === ','
  const separator = item.rest !== undefined ? `,\n${indent}` : isTight ? ',' : ', '
  const list = added.join(separator)
  if (index < 0) return [insertion(withComments(text, item.start), list + separator)]
  if (item.rest === undefined) return [insertion(item.end, separator + list)]
  const lines = insertion(item.rest.end + 1, `${indent}${list}${item.comma === undefined ? '' : ','}\n`)
  return item.comma === undefined ? [insertion(item.end, ','), lines] : [lines]
}

function remove (text: string, brackets: Span, items: Item[], indexes: number[]): Splice[] {
  const removed = new Set(indexes)
  const last = items.findLast((_, index) => !removed.has(index))
  const gaps = [...items, { start: brackets.end - 1 }]
    .map(({ start }, at) => text.slice(items[at - 1]?.end ?? brackets.start + 1, start))
  if (last === undefined && /^[\s,]*$/.test(gaps.join(''))) return [removal(brackets.start + 1, brackets.end - 1)]
  const splices = indexes.flatMap((index) => {
    const { start, end, comma, rest } = items[index]!
    if (rest !== undefined) return removal(start - indentAt(text, start).length, rest.end + 1)
    return [removal(start, end), ...comma === undefined ? [] : [removal(comma, skip(/ */y, text, comma + 1))]]
  })
  // Only a list that has a trailing comma may keep one.
  if (last?.comma === undefined || items.at(-1)!.comma !== undefined) return splices
  const next = items[items.indexOf(last) + 1]!.start
  return splices.concat(removal(last.comma, skip(/ */y, text, last.comma + 1) === next ? next : last.comma + 1))
}
