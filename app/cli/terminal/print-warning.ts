import { stderr } from 'node:process'

/** Prints a warning on standard error. */
export function printWarning (warning: string): void {
  stderr.write(`changewell: warning: ${warning}\n`)
}
