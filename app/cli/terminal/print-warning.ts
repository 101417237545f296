import { stderr } from 'node:process'

/** The warnings of the running `withoutRepeatedWarnings`. */
let printed: Set<string> | null = null

/** Prints a warning on standard error. */
export function printWarning (warning: string): void {
  if (printed?.has(warning) !== true) stderr.write(`changewell: warning: ${warning}\n`)
  printed?.add(warning)
}

/** Runs a task that can repeat its first steps. */
export async function withoutRepeatedWarnings (task: () => Promise<void>): Promise<void> {
  printed = new Set()
  await task().finally(() => { printed = null })
}
