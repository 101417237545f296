import { stdout } from 'node:process'
import { escapeLine } from '../../lib/escape-controls.ts'
import { inLine, styled } from './guard.ts'
import { table } from './table.ts'

const lastCellMin = 20

/**
 * Prints a table on a terminal. The last column is cut at the width of the terminal. If standard output is not a
 * terminal, prints only the rows, with tabs between the cells.
 *
 * @param headings null for a table without headings
 * @param details for each row, lines that a terminal shows below it
 */
export function printRows (headings: string[] | null, rows: string[][], details: string[] = []): void {
  if (!stdout.isTTY) {
    stdout.write(rows.map((row) => `${row.map(inLine).join('\t')}\n`).join(''))
    return
  }
  const all = (headings === null ? rows : [headings, ...rows]).map((row) => row.map(escapeLine))
  if (all.length === 0) return
  const widthOf = (column: number): number => all.reduce((width, row) => Math.max(width, row[column]!.length), 0)
  const widths = all[0]!.slice(0, -1).map((_, column) => widthOf(column))
  const widthMax = Math.max(stdout.columns - widths.reduce((sum, width) => sum + width + 2, 0), lastCellMin)
  const lines = table(all.map((row) => [...row.slice(0, -1), cut(row.at(-1)!, widthMax)])).split('\n').slice(0, -1)
  const head = headings === null ? '' : `${styled('bold', lines.shift()!)}\n`
  stdout.write(head + lines.map((line, index) => `${line}\n${details[index] ?? ''}`).join(''))
}

function cut (text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 1)}…`
}
