/* Estimates the memory that a parser needs. A process cannot recover from a full heap. */
import type { Format } from './format.ts'

/** Measured peaks, in bytes: for each character, and for each match of `parts`. YAML counts its tokens instead. */
const costs = {
  json: { character: 8, parts: /[,:[{]|\/[/*]/g, part: 900 },
  toml: { character: 48, parts: /\r\n?|[\n,=.[{]/g, part: 1400 },
  properties: { character: 8, parts: /\r\n?|[\n\\]/g, part: 600 },
  env: { character: 8, parts: /\r\n?|[\n\\]/g, part: 400 },
}

/** Returns true if a text can be converted with this much memory. Stops at the first part that exceeds it. */
export async function fitsMemory (text: string, format: Format, memoryBytes: number): Promise<boolean> {
  // No format needs more for a character.
  if (text.length * 2000 <= memoryBytes) return true
  let remaining = memoryBytes
  for (const cost of format === 'yaml' ? (await import('./yaml.ts')).memoryCosts(text) : costsOf(text, format)) {
    remaining -= cost
    if (remaining < 0) return false
  }
  return true
}

function * costsOf (text: string, format: keyof typeof costs): Generator<number> {
  const { character, parts, part } = costs[format]
  yield text.length * character
  for (const matches = text.matchAll(parts); matches.next().done !== true;) yield part
}
