import { stderr } from 'node:process'

/** A source is read more than once. */
const warnings = new Set<string>()

export function warnOnce (warning: string): void {
  if (!warnings.has(warning)) stderr.write(`changewell: ${warning}\n`)
  warnings.add(warning)
}
