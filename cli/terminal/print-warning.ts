import { stderr } from 'node:process'
import { escapeLine } from '../../lib/escape-controls.ts'

/** The warnings of the running `withoutRepeatedWarnings`. */
let printed: Set<string> | null = null

/** Prints a warning as one line on standard error, and escapes its control characters. */
export function printWarning (warning: string): void {
  printLongWarning(escapeLine(warning))
}

/** Prints a warning that can have several lines. The caller must escape the texts of users in it. */
export function printLongWarning (warning: string): void {
  if (printed?.has(warning) !== true) stderr.write(`changewell: warning: ${warning}\n`)
  printed?.add(warning)
}

/** Runs a task that can repeat its first steps. */
export async function withoutRepeatedWarnings (task: () => Promise<void>): Promise<void> {
  printed = new Set()
  await task().finally(() => { printed = null })
}
