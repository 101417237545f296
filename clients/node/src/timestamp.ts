let lastText = ''
let lastMs = NaN

/** Returns milliseconds since 1970. Caches the last result, because consecutive changes often have the same time. */
export function parseTimestamp (text: string): number {
  if (text !== lastText) {
    lastText = text
    lastMs = Date.parse(text)
  }
  return lastMs
}
