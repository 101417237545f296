import { firstInvisible, typographicQuotes } from './invisible.ts'
import { LineError, type Warn } from './line-error.ts'

const blankLines = /(?:\s|#[^\r\n]*)*/y

const name = /(?:export[ \t]+)?([^\s=]+)[ \t]*=/
const quoted = /[ \t]*(?:'([^']*)'|"((?:\\[^]|[^"\\])*)"|`([^`]*)`)[ \t]*(?:#[^\r\n]*)?/
const plain = /(?![ \t]*['"`])([^\r\n]*)/
const variable = new RegExp(`${name.source}(?:${quoted.source}|${plain.source})(?=[\\r\\n]|$)`, 'y')

const escapes: Record<string, string> = { n: '\n', r: '\r', t: '\t', '"': '"', '\\': '\\' }

/**
 * Converts an `.env` file to JSON text. In a value without quotes, a comment starts with white space and `#`, as in
 * Docker Compose. `parseEnv` of Node.js is not suitable: it shortens `pa#ss` to `pa` and accepts invalid lines.
 *
 * @throws LineError
 */
export function parseEnv (text: string, warn: Warn): string {
  const variables = new Map<string, string>()
  for (let at = endOf(blankLines, text, 0); at < text.length; at = endOf(blankLines, text, variable.lastIndex)) {
    variable.lastIndex = at
    const [, key, single, double, backtick, unquoted] = variable.exec(text) ?? []
    if (key === undefined) throw new LineError('expected a variable, such as NAME=value. Close all quotes.', at)
    const value = single ?? backtick ?? unquoted?.replace(/\s#[^]*/, '').trim() ?? unescape(double!)
    if (variables.has(key)) warn(`${JSON.stringify(key)} is set more than once, and the last value is used. Remove the others.`, at)
    const code = firstInvisible(key)
    if (code !== null) warn(`the name ${JSON.stringify(key)} contains the invisible character ${code}. Remove it.`, at)
    // The warning does not show the value, which can be a password.
    if (backtick !== undefined) {
      warn(`the backticks around ${JSON.stringify(key)} are removed, but Docker Compose keeps them. Use single quotes.`, at)
    } else if (double !== undefined && /(?<!\\)(\\\\)*\\[$`]/.test(double)) {
      warn(`${JSON.stringify(key)} keeps its backslash before $ or \`, but a shell removes it. Use single quotes.`, at)
    } else if (unquoted !== undefined && typographicQuotes.test(value)) {
      warn(`the typographic quotes around ${JSON.stringify(key)} are read as text. Replace them with ".`, at)
    } else if (single === undefined && /\$[{(A-Za-z_]/.test(value)) {
      warn(`the $ in ${JSON.stringify(key)} is not expanded. Write the final value, or use single quotes to keep the $.`, at)
    }
    variables.set(key, value)
  }
  // The order of the variables has no meaning, so a different order must not count as a change.
  return `{${[...variables].map(([key, value]) => `${JSON.stringify(key)}:${JSON.stringify(value)}`).sort().join()}}`
}

/**
 * Returns the offset at which the match ends. The match starts at the offset `at`. The pattern must also match an empty
 * text: if nothing matched, the result would be 0.
 */
function endOf (pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at
  pattern.test(text)
  return pattern.lastIndex
}

function unescape (text: string): string {
  return text.replace(/\\([nrt"\\])/g, (_, letter: string) => escapes[letter]!)
}
