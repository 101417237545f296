import { ExplainedError } from '../../../lib/explained-error.ts'

/**
 * Decodes a file as UTF-8, or as UTF-16 if it starts with the byte order mark of UTF-16. Line ends stay as they are.
 *
 * @param name the file, for errors
 * @param utf8Mark `keep` for a text that must be written again with the same bytes
 * @throws ExplainedError with the line and the column of the first invalid character
 */
export function decodeText (bytes: Uint8Array, name: string, utf8Mark: 'remove' | 'keep' = 'remove'): string {
  const encoding = encodingOf(bytes)
  // UTF-32, and UTF-16 without a byte order mark, can look like valid text with many null characters.
  if (bytes.subarray(0, 4).filter((byte) => byte === 0).length >= 2 && (encoding === 'utf-8' || bytes[2] === bytes[3])) {
    throw new ExplainedError(`${name} is binary, UTF-32, or UTF-16 without a byte order mark. Save it as UTF-8.`)
  }
  const decode = (length: number, stream: boolean): string | null => {
    const decoder = new TextDecoder(encoding, { fatal: true, ignoreBOM: encoding === 'utf-8' && utf8Mark === 'keep' })
    try {
      return decoder.decode(bytes.subarray(0, length), { stream })
    } catch (error) {
      if (error instanceof TypeError) return null
      throw error
    }
  }
  const text = decode(bytes.length, false)
  if (text !== null) return text
  // The decoder reports no position, so a binary search finds the longest valid start.
  let valid = 0
  for (let invalid = bytes.length; invalid - valid > 1;) {
    const middle = Math.floor((valid + invalid) / 2)
    if (decode(middle, true) === null) invalid = middle
    else valid = middle
  }
  const lines = decode(valid, true)!.split(/\r\n?|\n/)
  throw new ExplainedError(
    `${name}:${lines.length}: the character in column ${lines.at(-1)!.length + 1} is not valid ${encoding.toUpperCase()}. Save the file as UTF-8.`)
}

/** Returns the encoding that `decodeText` uses. */
export function encodingOf ([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
}
