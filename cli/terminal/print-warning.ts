import { stderr } from 'node:process'
import { escapeLine } from '../../lib/escape-controls.ts'

/** The warnings since `omitRepeatedWarnings`. */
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

/** From now on, this process prints each warning only once. */
export function omitRepeatedWarnings (): void {
  printed = new Set()
}

/** Returns the warnings since `omitRepeatedWarnings`. */
export function printedWarnings (): string[] {
  return [...printed ?? []]
}
