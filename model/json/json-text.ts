/* Works on the text of JSON, because parsing would lose digits, duplicate members and their order. */

/** Returns a pattern that matches each string of JSON text, and what `others` matches between the strings. */
export function stringOr (others: RegExp): RegExp {
  return new RegExp(`${/"[^"\\]*(?:\\.[^"\\]*)*"/.source}|${others.source}`, 'g')
}

const layoutTokens = stringOr(/\[\]|\{\}|[[\]{},:]/)
const spaces = stringOr(/\s+/)
const delimiters = stringOr(/[[\]{},:]/)

/** Adds line breaks and indentation to compact JSON text. */
export function indentJson (json: string, start = '\n'): string {
  let lineBreak = start
  return json.replace(layoutTokens, (token) => {
    switch (token) {
      case '[':
      case '{':
        lineBreak += '  '
        return token + lineBreak
      case ']':
      case '}':
        lineBreak = lineBreak.slice(0, -2)
        return lineBreak + token
      case ',': return token + lineBreak
      case ':': return ': '
      default: return token
    }
  })
}

/** Removes the white space between the tokens of JSON text. */
export function compactJson (json: string): string {
  return json.replace(spaces, (token) => token.startsWith('"') ? token : '')
}

/** Returns the offset after the name or the value at `start`, inside an object or an array of compact JSON text. */
export function endOf (json: string, start: number): number {
  let depth = 0
  delimiters.lastIndex = start
  for (;;) {
    const { 0: token, index } = delimiters.exec(json)!
    if (depth === 0 && ',:]}'.includes(token)) return index
    if (token === '[' || token === '{') depth++
    if (token === ']' || token === '}') depth--
  }
}

/**
 * Returns the values of an object by name. The object and the values are compact JSON text.
 *
 * @throws Error if the text is not an object, or has a name twice
 */
export function membersOf (json: string): Map<string, string> {
  if (!json.startsWith('{')) throw new Error('The content must be an object with named fields.')
  const members = new Map<string, string>()
  for (let start = 1; json[start] === '"';) {
    const colon = endOf(json, start)
    const end = endOf(json, colon + 1)
    const name = JSON.parse(json.slice(start, colon)) as string
    if (members.has(name)) throw new Error(`The field ${json.slice(start, colon)} appears twice. Remove one of them.`)
    members.set(name, json.slice(colon + 1, end))
    start = end + 1
  }
  return members
}
