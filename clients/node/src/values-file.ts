import { readFile } from 'node:fs/promises'
import { messageOf } from './error.ts'

/** JSON texts by collection and key. */
export type Texts = Map<string, Map<string, string>>

/** Matches a string, or another token of valid JSON. */
const tokenPattern = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g

/**
 * Reads a JSON file with the keys of one collection, or with an object for each collection.
 *
 * @param collection the name for a file with one collection
 * @throws Error with the name of the file
 */
export async function readValues (file: string | URL, collection: string | undefined): Promise<Texts> {
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(await readFile(file))
    JSON.parse(text)
    const members = membersOf(text, 'It must contain a JSON object.')
    if (collection !== undefined) return new Map([[collection, members]])
    return new Map([...members].map(([name, keys]) => (
      [name, membersOf(keys, `"${name}" is not an object. For a file with one collection, set the option "collection".`)])))
  } catch (cause) {
    throw new Error(`Cannot use the values in ${file}: ${messageOf(cause)}`, { cause })
  }
}

/** Splits a valid JSON object, and removes its white space. `JSON.parse` would round large numbers. */
function membersOf (text: string, otherTypeMessage: string): Map<string, string> {
  const [first, ...tokens] = text.match(tokenPattern)!
  if (first !== '{') throw new Error(otherTypeMessage)
  const members = new Map<string, string>()
  let depth = 0
  let start = 0
  for (const [at, token] of tokens.entries()) {
    if (depth === 0 && at > start && (token === ',' || token === '}')) {
      const name: string = JSON.parse(tokens[start]!)
      if (members.has(name)) throw new Error(`"${name}" appears twice.`)
      members.set(name, tokens.slice(start + 2, at).join(''))
      start = at + 1
    } else if (token === '{' || token === '[') depth++
    else if (token === '}' || token === ']') depth--
  }
  return members
}
