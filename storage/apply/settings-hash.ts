import { hash } from 'node:crypto'
import type { Settings } from '../../model/types.ts'

/** Returns 32 hex digits. The outcome of commands depends on them, so another formula needs a new cluster version. */
export function settingsHash (settings: Settings): string {
  // The order of the names must not depend on whether a node has loaded the settings or applied their commands.
  const sorted = Object.entries(settings).sort(([a], [b]) => a < b ? -1 : 1)
  return hash('sha256', JSON.stringify(sorted)).slice(0, 32)
}
