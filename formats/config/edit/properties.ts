import { parseLines, type Comment, type Pair } from 'dot-properties'
import type { Members } from '../parse/tree.ts'
import { renderProperty } from '../render/properties.ts'
import { editLines } from './lines.ts'
import type { Splice } from './splice.ts'

export function edit (text: string, wanted: Members): Splice[] {
  const pairs = parseLines(text, true).filter(({ type }) => type === 'PAIR') as Array<Required<Pair>>
  const separators = new Map(pairs.map(({ key, range }) => [key, text.slice(range[1], range[2])]))
  const usual = [...separators.values()].findLast((separator) => /^ ?[=:] ?$/.test(separator)) ?? '='
  const valueOf = (json: string): string => renderProperty('', json, () => {}).slice(1, -1)
  const assignments = pairs.map(({ key, value, range: [nameStart, , start, end] }) => (
    { name: key, value, nameStart, start, end }))
  return editLines(text, assignments, wanted, {
    line: (name, json) => `${renderProperty(name, '""', () => {}).slice(0, -2)}${usual}${valueOf(json)}\n`,
    value ({ name }, json) {
      const [separator, value] = [separators.get(name)!, valueOf(json)]
      // A line can have only a name, or only a space after it.
      return separator === '' || (!/[=:]/.test(separator) && /^[=:]/.test(value)) ? `=${value}` : value
    },
  })
}

export function commentsOf (text: string): string[] {
  return parseLines(text, true).filter(({ type }) => type === 'COMMENT').map((line) => (line as Comment).comment)
}
