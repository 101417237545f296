import { Slices } from '../../../lib/pacing/slices.ts'

/**
 * A JSON value that can be changed. A string is valid JSON text without white space between tokens. Only the arrays and
 * objects on the path to a change are opened, so all other values keep their exact text.
 */
export type JsonNode = string | JsonNode[] | JsonObject

/** The members of an object, in order. Unlike a plain object, a map treats `__proto__` and `1` as normal names. */
export class JsonObject extends Map<string, JsonNode> {
  /** The original text of the names that contain escapes. Most objects have none, and an empty map is large. */
  spellings: Map<string, string> | undefined
}

/** Thrown for an object that has two members with the same name, because a patch could mean either of them. */
export class DuplicateMember extends Error {
  constructor (name: string) {
    super(`an object has more than one member ${JSON.stringify(name.slice(0, 64))}`)
  }
}

const [quote, comma, colon, backslash] = [0x22, 0x2c, 0x3a, 0x5c]
const [openBracket, closeBracket, openBrace, closeBrace] = [0x5b, 0x5d, 0x7b, 0x7d]

/** Number of characters to scan or write before the next check of the time slice. */
const stepLength = 16 * 1024

export function isObject (node: JsonNode): boolean {
  return typeof node === 'string' ? node.startsWith('{') : node instanceof JsonObject
}

/** Converts between JSON text and nodes. Works in slices, so that a large value does not block the event loop. */
export class Tree {
  readonly #slices = new Slices()

  /** Lets other tasks run if the time slice is over. Awaiting it also keeps a recursion from filling the stack. */
  async pause (): Promise<void> {
    if (this.#slices.isOver) await this.#slices.next()
  }

  /**
   * Splits the text of an array or object into its values. Returns all other nodes unchanged.
   *
   * @throws DuplicateMember
   */
  async open (node: JsonNode): Promise<JsonNode> {
    await this.pause()
    if (typeof node !== 'string') return node
    if (node.startsWith('[')) {
      const elements: JsonNode[] = []
      await this.#split(node, (element) => elements.push(element))
      return elements
    }
    if (!node.startsWith('{')) return node
    const members = new JsonObject()
    await this.#split(node, (value, spelling) => {
      const hasEscapes = spelling.includes('\\')
      const name: string = hasEscapes ? JSON.parse(spelling) : spelling.slice(1, -1)
      if (members.has(name)) throw new DuplicateMember(name)
      if (hasEscapes) (members.spellings ??= new Map()).set(name, spelling)
      members.set(name, value)
    })
    return members
  }

  /** Returns the JSON text of a node. */
  async render (root: JsonNode): Promise<Buffer> {
    const chunks: Buffer[] = []
    let text = ''
    const write = async (node: JsonNode[] | JsonObject): Promise<void> => {
      await this.pause()
      const isArray = Array.isArray(node)
      let separator = ''
      text += isArray ? '[' : '{'
      for (const [name, value] of node.entries()) {
        text += typeof name === 'number' ? separator : `${separator}${spellingOf(node as JsonObject, name)}:`
        separator = ','
        if (typeof value === 'string') text += value
        else await write(value)
        if (text.length < stepLength) continue
        chunks.push(Buffer.from(text))
        text = ''
        await this.pause()
      }
      text += isArray ? ']' : '}'
    }
    if (typeof root === 'string') text = root
    else await write(root)
    return Buffer.concat([...chunks, Buffer.from(text)])
  }

  /** Calls `add` for each value in an array or object. `name` is the JSON text of the name of a member. */
  async #split (text: string, add: (value: string, name: string) => void): Promise<void> {
    if (text.length === 2) return
    let [depth, start, name, isInString] = [0, 1, '', false]
    for (let at = 1; at < text.length;) {
      if (at > 1) await this.pause()
      for (const end = Math.min(at + stepLength, text.length); at < end; at++) {
        const code = text.charCodeAt(at)
        if (code === quote) isInString = !isInString
        else if (isInString) at += code === backslash ? 1 : 0
        else if (code === openBracket || code === openBrace) depth++
        else if (depth > 0) depth -= code === closeBracket || code === closeBrace ? 1 : 0
        else if (code === colon || code === comma || at === text.length - 1) {
          if (code === colon) name = text.slice(start, at)
          else add(text.slice(start, at), name)
          start = at + 1
        }
      }
    }
  }
}

function spellingOf ({ spellings }: JsonObject, name: string): string {
  return spellings?.get(name) ?? JSON.stringify(name)
}
