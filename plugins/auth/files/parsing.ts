/** An error in a file, with its fix. */
export interface Fault {
  /** Line number from 1, or 0 for the whole file. */
  line: number
  /** A clause that follows a colon, without a full stop. */
  reason: string
}

/** The result of parsing a file. Do not use `value` if there are faults. */
export interface Parsed<Value> {
  value: Value
  faults: Fault[]
}

/** Yields the lines of a credentials file. Skips empty lines and comments, which start with `#`. */
export function * linesOf (text: string): Generator<{ line: number, content: string }> {
  let line = 0
  for (const raw of text.split(/\r\n?|\n/)) {
    line++
    const content = raw.trim()
    if (content !== '' && !content.startsWith('#')) yield { line, content }
  }
}

/** Finds text of another encoding outside of comments. Different names would otherwise become the same name. */
export function encodingFault (text: string): Fault | null {
  const found = [...linesOf(text)].find(({ content }) => /^[^#]*[\0\ufffd]/.test(content))
  return found === undefined ? null : { line: found.line, reason: 'the line is not UTF-8 text; save the file as UTF-8' }
}

/** Explains why an identity name is invalid, or returns null. */
export function identityFault (name: string): string | null {
  if (name === '') return 'the name is empty'
  // eslint-disable-next-line no-control-regex
  if (/[\u0000-\u001f\u007f]/.test(name)) return 'the name contains control characters'
  return name.length > 256 ? 'the name is longer than 256 characters' : null
}
