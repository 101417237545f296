import { validateKey } from './names.ts'

/* A key pattern selects the keys of a schema. `*` matches any characters, and all other characters match themselves. */

export const patternBytesMax = 256

/** Returns null for a valid pattern, or the reason why it is invalid. */
export function validatePattern (pattern: string): string | null {
  return validateKey(pattern, patternBytesMax)
}

export function matchesPattern (pattern: string, key: string): boolean {
  const first = pattern.indexOf('*')
  if (first === -1) return pattern === key
  if (!key.startsWith(pattern.slice(0, first))) return false
  if (first === pattern.length - 1) return true
  const parts = pattern.split('*')
  const last = parts.pop()!
  let end = 0
  for (const part of parts) {
    const at = key.indexOf(part, end)
    if (at === -1) return false
    end = at + part.length
  }
  return key.length - end >= last.length && key.endsWith(last)
}

/** Returns the text with which all matching keys start. */
export function prefixOfPattern (pattern: string): string {
  return pattern.split('*', 1)[0]!
}
