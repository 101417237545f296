import { stdout } from 'node:process'
import { escapeInvisible, escapeLine } from '../../lib/escape-controls.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import { inLine, styled } from './guard.ts'
import { describeTexts } from './line-differences.ts'
import { startOf, valueChanges } from './value-differences.ts'

export interface Difference {
  /** Name of a key, such as `config/http`, or of a tenant or a collection with a slash at the end. */
  name: string
  /** Null if the key did not exist. Undefined for a tenant or a collection. */
  before?: RawJson | null | undefined
  /** Null if the key was deleted. Undefined for a tenant or a collection. */
  after?: RawJson | null | undefined
  type: 'added' | 'changed' | 'removed'
}

export interface Layout {
  /** True for line diffs of texts. Programs that read a pipe expect one line for each changed member. */
  comparesLines?: boolean
  /** True if a pipe gets the names of members as they are, also with line breaks. */
  isExact?: boolean
}

const signs = { added: ['+', 'green'], changed: ['~', 'yellow'], removed: ['-', 'red'] } as const

/** Describes a difference in one or more lines. */
export function describeDifference ({ name, type, before, after }: Difference, layout?: Layout): string {
  const [sign, color] = signs[type]
  const head = styled(color, `${sign} ${inLine(name)}`)
  if (type === 'added' && after != null) return `${head}: ${startOf(after.bytes.toString())}\n`
  return `${head}\n${type === 'changed' && before != null ? describeValues(before, after!, layout) : ''}`
}

/** Describes the difference of two values in indented lines. */
export function describeValues (before: RawJson, after: RawJson, layout: Layout = {}): string {
  const { comparesLines = Boolean(stdout.isTTY), isExact = false } = layout
  const shown = (line: string): string => isExact && !stdout.isTTY ? line : inLine(line)
  const { lines, texts } = valueChanges(before.bytes, after.bytes, comparesLines)
  if (lines.length + texts.length === 0) return describeEqual(before, after)
  return `${lines.map((line) => `    ${shown(line)}\n`).join('')}${describeTexts(texts)}`
}

/** Like `describeValues`, but shortens nothing. */
export function describeWholeValues (before: RawJson, after: RawJson): string {
  const { lines, texts } = valueChanges(before.bytes, after.bytes, true, Infinity)
  if (lines.length + texts.length === 0) return describeEqual(before, after)
  return `${lines.map((line) => `    ${escapeInvisible(escapeLine(line))}\n`).join('')}${describeTexts(texts, true)}`
}

function describeEqual (before: RawJson, after: RawJson): string {
  return `    ${before.bytes.equals(after.bytes) ? 'same value' : 'other order of members'}\n`
}
