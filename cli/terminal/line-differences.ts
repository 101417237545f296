import { createRequire } from 'node:module'
import { escapeInvisible, escapeLine } from '../../lib/escape-controls.ts'
import { inLine, styled } from './guard.ts'
import type { ValueChanges } from './value-differences.ts'

const require = createRequire(import.meta.url)

/** Limits of the comparison, whose time can grow with the product of the lines and the changed lines. */
const limits = { maxEditLength: 2000, timeout: 1000 }

/**
 * Describes changed texts as indented unified diffs.
 *
 * @param isReview lists all lines of texts that have too little in common, and shows each character, also in a pipe
 */
export function describeTexts (texts: ValueChanges['texts'], isReview = false): string {
  const fallback = isReview ? allLines : summarize
  const shown = (line: string): string => isReview ? escapeInvisible(line) : line
  return texts.flatMap(({ name, before, after }) => [
    ...name === '' ? [] : [`${shown(isReview ? escapeLine(name) : inLine(name))}:`],
    ...(lineDifferences(before, after) ?? fallback(before, after)).map(shown).map(colored),
  ]).map((line) => `    ${line}\n`).join('')
}

function colored (line: string): string {
  // A changed line end must be visible.
  const text = line.replace(/\r$/, '\\r')
  return line.startsWith('+') ? styled('green', text) : line.startsWith('-') ? styled('red', text) : text
}

/** Returns the lines of a unified diff without file names, or null if the texts have too little in common. */
function lineDifferences (before: string, after: string): string[] | null {
  // Most commands compare no texts.
  const { structuredPatch } = require('diff') as typeof import('diff')
  const patch = structuredPatch('', '', before, after, undefined, undefined, { context: 2, ...limits })
  if (patch === undefined) return null
  return patch.hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines }) => (
    [`@@ -${oldStart - Number(oldLines === 0)},${oldLines} +${newStart - Number(newLines === 0)},${newLines} @@`, ...lines]))
}

function summarize (before: string, after: string): string[] {
  return [`too many changed lines to show (${lineCount(before)} before, ${lineCount(after)} after)`]
}

function allLines (before: string, after: string): string[] {
  return [...before.split('\n').map((line) => `-${line}`), ...after.split('\n').map((line) => `+${line}`)]
}

function lineCount (text: string): number {
  return text.split('\n').length - Number(text === '' || text.endsWith('\n'))
}
