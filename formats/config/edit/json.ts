import { parse, tokenize, type ValueNode } from '@humanwhocodes/momoa'
import { indentJson } from '../../../model/json/json-text.ts'
import { LineError } from '../parse/line-error.ts'
import { jsonOf, type Members } from '../parse/tree.ts'
import { editInline, type Inline } from './brackets.ts'
import type { Splice } from './splice.ts'

export function edit (text: string, wanted: Members): Splice[] {
  const root = inlineOf(text, withLineError(() => parse(text, { mode: 'jsonc', allowTrailingCommas: true })).body)
  const isOneLine = root.items.length > 0 && !text.slice(root.start, root.end).includes('\n')
  const step = /^[ \t]+(?=")/m.exec(text)?.[0] ?? '  '
  return editInline(text, root, wanted, (value, { indent, name }) => {
    const json = (name === undefined ? '' : `${JSON.stringify(name)}:`) + jsonOf(value)
    if (isOneLine) return json
    return indentJson(json).replace(/\n( *)/g, (_, spaces: string) => `\n${indent}${step.repeat(spaces.length / 2)}`)
  })
}

export function commentsOf (text: string): string[] {
  return withLineError(() => tokenize(text, { mode: 'jsonc' })).filter(({ type }) => type.endsWith('Comment'))
    .map(({ loc }) => text.slice(loc.start.offset, loc.end.offset))
}

/** The library does not export the class of its syntax errors. */
function withLineError<Result> (read: () => Result): Result {
  try {
    return read()
  } catch (error) {
    const { message, offset } = error as Error & { offset?: number }
    throw offset === undefined ? error : new LineError(message, offset)
  }
}

function inlineOf (text: string, node: ValueNode): Inline {
  const [start, end] = [node.loc.start.offset, node.loc.end.offset]
  if (node.type === 'Array') {
    const items = node.elements.map(({ value }) => inlineOf(text, value))
    return { start, end, value: items.map(({ value }) => value), items: items.map((node) => ({ ...node, node })) }
  }
  if (node.type !== 'Object') return { start, end, value: text.slice(start, end), items: [] }
  const items = node.members.map(({ name, value, loc }) => ({
    start: loc.start.offset, end: loc.end.offset, name: (name as { value: string }).value, node: inlineOf(text, value),
  }))
  const members = new Map(items.map(({ name, node }) => [name, node.value]))
  if (members.size === items.length) return { start, end, value: members, items }
  // A map cannot contain a name twice, so such an object counts as one value.
  return { start, end, value: `{${items.map(({ name, node }) => `${JSON.stringify(name)}:${jsonOf(node.value)}`).join()}}`, items: [] }
}
