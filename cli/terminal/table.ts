import { escapeLine } from '../../lib/escape-controls.ts'

/** Formats rows of cells as aligned columns, and escapes their control characters. The first row has the headings. */
export function table (cells: string[][]): string {
  const rows = cells.map((row) => row.map(escapeLine))
  const widths = rows[0]!.map((_, column) => rows.reduce((width, row) => Math.max(width, row[column]!.length), 0))
  return rows.map((row) => row.map((cell, column) => cell.padEnd(widths[column]!)).join('  ').trimEnd() + '\n').join('')
}
