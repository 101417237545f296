/** Shortens the values of a row to the parts in which they differ. */
import { membersOf } from '../../../model/json/json-text.ts'
import { isSealed } from '../../../model/sealed/format.ts'
import { flagOf, resultText, type Flag } from '../../parts/flag/flag.ts'
import { oneLineOf, textOf } from '../../parts/text/text-value.ts'

export interface Line {
  /** Path of a field, such as `pool.size`. Empty for a whole value, or a line of a text. */
  field: string
  /** Undefined if this value lacks the field */
  text: string | undefined
}

export interface Excerpt {
  lines: Line[]
  /** Says what is omitted, or is empty. */
  rest: string
}

const linesMax = 3
const lengthMax = 120
const depthMax = 4

/**
 * Returns the differing fields of objects, the differing lines of texts, and otherwise the start of the difference.
 * A single object has its first fields, and a single flag its result.
 *
 * @param values different JSON texts
 */
export function excerptsOf (values: string[]): Excerpt[] {
  const flag = values.length === 1 ? flagOf(values[0]!) : null
  if (flag !== null) return [{ lines: [{ field: '', text: flagText(flag) }], rest: '' }]
  return differingFields(values) ?? differingLines(values) ??
    fromDifference(values.map(oneLineOf)).map((text) => ({ lines: [{ field: '', text }], rest: '' }))
}

function flagText (flag: Flag): string {
  return `flag, returns ${resultText(flag)}${flag.isEnabled && flag.hasRules ? ' unless a rule applies' : ''}`
}

function differingFields (values: string[]): Excerpt[] | null {
  if (!values.every((json) => json.startsWith('{') && !isSealed(json))) return null
  const objects = values.map((json) => new Map(fieldsOf(json, '', depthMax)))
  const all = [...new Set(objects.flatMap((object) => [...object.keys()]))]
  const differs = (field: string): boolean => objects.some((object) => object.get(field) !== objects[0]!.get(field))
  const differing = values.length === 1 ? all : all.filter(differs)
  if (differing.length === 0) return null
  const shown = differing.slice(0, linesMax).map((field) => (
    { field, texts: fromDifference(objects.map((object) => oneLineOf(object.get(field) ?? ''))) }))
  return objects.map((object, at) => ({
    lines: shown.map(({ field, texts }) => ({ field, text: object.has(field) ? texts[at] : undefined })),
    rest: restText(differing.length - shown.length, all.length - differing.length),
  }))
}

function fieldsOf (json: string, path: string, depth: number): [string, string][] {
  if (depth === 0 || !json.startsWith('{"')) return path === '' && json === '{}' ? [] : [[path, json]]
  try {
    return [...membersOf(json)].flatMap(([name, value]) => fieldsOf(value, path === '' ? name : `${path}.${name}`, depth - 1))
  } catch {
    // The object has a name twice.
    return [[path, json]]
  }
}

function differingLines (values: string[]): Excerpt[] | null {
  const texts = values.map(textOf)
  if (!texts.every((text) => text?.includes('\n'))) return null
  const files = texts.map((text) => text!.trimEnd().split(/\r?\n/))
  const sets = files.map((lines) => new Set(lines))
  const differing = files.map((lines) => lines.filter((line) => !sets.every((set) => set.has(line))))
  if (differing.every((lines) => lines.length === 0)) return null
  return differing.map((lines, at) => ({
    lines: lines.slice(0, linesMax).map((line) => ({ field: '', text: cut(line.trim(), 0) })),
    rest: restText(Math.max(0, lines.length - linesMax), files[at]!.length - lines.length),
  }))
}

/** Omits a long start that all texts have in common. */
function fromDifference (texts: string[]): string[] {
  const [first = '', ...others] = new Set(texts.filter((text) => text !== ''))
  let common = 0
  while (others.length > 0 && others.every((text) => text[common] === first[common])) common++
  return texts.map((text) => cut(text, common > 20 ? common - 8 : 0))
}

function cut (text: string, start: number): string {
  const part = text.slice(start, start + lengthMax).replace(/^\p{Cs}|\p{Cs}$/gu, '')
  return (start > 0 ? '…' : '') + part + (text.length > start + lengthMax ? '…' : '')
}

function restText (differing: number, equal: number): string {
  return [differing > 0 && `${differing} more`, equal > 0 && `${equal} equal`].filter((part) => part !== false).join(', ')
}
