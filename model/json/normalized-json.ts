import { stringOr } from './json-text.ts'

const strings = stringOr(/(?!)/)

/** Returns a JSON text with the shortest escapes in its strings. */
export function normalizedJson (json: Buffer): string {
  return json.toString().replace(strings, (text) => JSON.stringify(JSON.parse(text)))
}
