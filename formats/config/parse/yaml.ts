import { isAlias, isMap, isScalar, Lexer, parseAllDocuments, type Alias, type Document as Parsed, type ParsedNode, type YAMLMap } from 'yaml'
import type { Document } from './documents.ts'
import { LineError, type Warn } from './line-error.ts'
import type { Members, Tree } from './tree.ts'
import { doubtOf, doubtOfKey, textOf, yamlOptions } from './yaml-scalar.ts'

const MiB = 2 ** 20

/** Returns the documents of a YAML file, without empty documents. An empty file has the value null. */
export function parseYaml (text: string, warn: Warn, memoryBytes: number): Document[] {
  // A few aliases can multiply the length of the values, and the result is copied several times.
  const reader = new Reader(warn, Math.min(64, Math.ceil(memoryBytes / 16 / MiB)) * MiB)
  const documents = parseDocuments(text, memoryBytes)
    .filter((document) => !isEmpty(document))
    .map((document) => ({ offset: (document.contents ?? document).range[0], read: () => reader.read(document) }))
  if (documents.length > 0) return documents
  warn('the file has no value, and is read as null. If this is intended, write null.', 0)
  return [{ offset: 0, read: () => 'null' }]
}

/** Yields the bytes that `parseYaml` needs for each part of a text. */
export function * memoryCosts (text: string): Generator<number> {
  yield text.length * 8
  for (const token of new Lexer().lex(text)) {
    // The library appends each character of a text in double quotes on its own, and splits other texts into lines.
    yield 340 + (token.startsWith('"') ? token.length * 40 : 0)
    for (let at = token.indexOf('\n', 1); at !== -1; at = token.indexOf('\n', at + 1)) yield 200
  }
}

/** Each character can be an error, and the library keeps all errors with their stacks and excerpts. */
function parseDocuments (text: string, memoryBytes: number): Parsed.Parsed[] {
  const prettyErrors = text.length * 2000 <= memoryBytes
  const limit: unknown = Reflect.get(Error, 'stackTraceLimit')
  Reflect.set(Error, 'stackTraceLimit', 0)
  try {
    return parseAllDocuments(text, { ...yamlOptions, merge: true, intAsBigInt: true, prettyErrors })
  } finally {
    Reflect.set(Error, 'stackTraceLimit', limit)
  }
}

function isEmpty ({ contents, errors }: Parsed.Parsed): boolean {
  return errors.length === 0 && isScalar(contents) && contents.source === '' && contents.value === null
}

interface Anchor {
  node: ParsedNode
  /** Undefined while the node is read. */
  tree?: Tree
  length: number
}

/** Converts nodes of the library. Its `toJS` limits the number of aliases, but not the size of the result. */
class Reader {
  readonly #warn: Warn
  /** Maximum length of all values as JSON. */
  readonly #lengthMax: number
  readonly #anchors = new Map<string, Anchor>()
  #version: string | undefined
  /** Approximate length of the JSON text of all values so far. */
  #length = 0

  constructor (warn: Warn, lengthMax: number) {
    this.#warn = warn
    this.#lengthMax = lengthMax
  }

  /** @throws LineError if a value has no exact equivalent in JSON; any Error of the library for invalid YAML */
  read ({ errors, warnings, directives, contents }: Parsed.Parsed): Tree {
    // The library only warns about unknown tags, and reads their values as strings.
    const fault = errors[0] ?? warnings[0]
    if (fault !== undefined) throw fault.linePos === undefined ? new LineError(fault.message, fault.pos[0]) : fault
    this.#anchors.clear()
    this.#version = directives.yaml.explicit === true ? directives.yaml.version : undefined
    return this.#value(contents)
  }

  #value (node: ParsedNode | null): Tree {
    if (node === null) return 'null'
    if (isAlias(node)) return this.#resolve(node).tree!
    const start = this.#length
    const anchor: Anchor = { node, length: 0 }
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, anchor)
    anchor.tree = this.#content(node)
    this.#length += (typeof anchor.tree === 'string' ? anchor.tree.length : 2) + 1
    anchor.length = this.#length - start
    return anchor.tree
  }

  #content (node: Exclude<ParsedNode, Alias>): Tree {
    if (isScalar(node)) {
      const text = textOf(node)
      const doubt = doubtOf(node, this.#version)
      if (doubt !== null) this.#warn(doubt, node.range[0])
      return typeof node.value === 'string' ? JSON.stringify(text) : text
    }
    if (!/^$|:(map|seq)$/.test(node.tag ?? '')) {
      fail(`${node.tag!.replace('tag:yaml.org,2002:', '!!')} is not possible in JSON. Use a list or a map.`, node)
    }
    return isMap(node) ? this.#members(node) : node.items.map((item) => this.#value(item))
  }

  #members ({ items }: YAMLMap.Parsed): Members {
    const members: Members = new Map()
    const names = new Set<string>()
    for (const { key, value } of items) {
      // The library represents the merge key `<<` as a symbol. It can occur several times in a map.
      if (isScalar(key) && typeof key.value === 'symbol') {
        for (const source of [this.#value(value)].flat()) {
          if (!(source instanceof Map)) fail('<< needs a map, or a list of maps.', key)
          for (const [name, member] of source) if (!members.has(name)) members.set(name, member)
        }
        continue
      }
      const name = this.#name(key)
      if (names.has(name)) fail(`duplicate key ${JSON.stringify(name)}`, key)
      names.add(name)
      members.set(name, this.#value(value))
    }
    return members
  }

  #name (key: ParsedNode): string {
    const node = isAlias(key) ? this.#resolve(key).node : key
    if (!isScalar(node)) fail('a list or a map is used as a key. Use a string.', key)
    const name = textOf(node)
    if (name !== node.source) fail(`the key "${node.source}" would become "${name}" in JSON. Write it in quotes.`, key)
    const doubt = doubtOfKey(node, this.#version)
    if (doubt !== null) this.#warn(doubt, key.range[0])
    const length = name.length + 3
    this.#length += length
    if (node === key && node.anchor !== undefined) {
      this.#anchors.set(node.anchor, { node, tree: typeof node.value === 'string' ? JSON.stringify(name) : name, length })
    }
    return name
  }

  #resolve (alias: Alias.Parsed): Anchor {
    const anchor = this.#anchors.get(alias.source)
    if (anchor === undefined) fail(`the alias *${alias.source} has no anchor before it. Add &${alias.source}, or write the value in quotes.`, alias)
    if (anchor.tree === undefined) fail(`the alias *${alias.source} contains itself, which is not possible in JSON.`, alias)
    this.#length += anchor.length
    if (this.#length > this.#lengthMax) fail(`the aliases expand to more than ${this.#lengthMax / MiB} MiB. Use fewer aliases.`, alias)
    return anchor
  }
}

function fail (reason: string, node: ParsedNode): never {
  throw new LineError(reason, node.range[0])
}
