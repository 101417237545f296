import { parseLines, type Pair } from 'dot-properties'
import { parseTOML, type AST } from 'toml-eslint-parser'
import { isMap, isScalar, isSeq, parseDocument, type ParsedNode } from 'yaml'
import { encodingOf } from './decode-text.ts'
import type { Format } from './format.ts'
import { removeComments } from './json-comments.ts'
import { lineOf } from './line-error.ts'

/** The names and indexes that lead to a part of a file. */
export type Path = Array<string | number>

type Found = Iterable<[path: Path, offset: number]>

/**
 * Returns a function that finds the line of a part of a valid file. For a part without a line of its own, such as a
 * missing field, the result is the line of its nearest parent.
 */
export function locator (content: Uint8Array, format: Format): (path: Path) => number {
  const original = new TextDecoder(encodingOf(content)).decode(content).replace(/\r\n?/g, '\n')
  const text = format === 'json' ? removeComments(original) : original
  const idOf = (path: Path): string => JSON.stringify(path.map(String))
  const offsets = new Map([...partsOf(text, format)].map(([path, offset]) => [idOf(path), offset]))
  return (path) => {
    const found = path.map((_, at) => offsets.get(idOf(path.slice(0, at + 1))))
    return lineOf(text, found.findLast((offset) => offset !== undefined) ?? 0)
  }
}

function partsOf (text: string, format: Format): Found {
  switch (format) {
    case 'json':
    case 'yaml': return yamlParts(parseDocument(text, { schema: 'failsafe', uniqueKeys: false }).contents, [])
    case 'toml': return tomlParts(parseTOML(text, { tomlVersion: '1.1' }).body[0].body, [])
    case 'env': return [...text.matchAll(/^[ \t]*(?:export[ \t]+)?([^\s=]+)[ \t]*=/gm)].map(({ 1: name, index }) => [[name!], index])
    case 'properties': {
      const pairs = parseLines(text, true).filter(({ type }) => type === 'PAIR') as Array<Required<Pair>>
      return pairs.map(({ key, range }) => [[key], range[0]])
    }
  }
}

function * yamlParts (node: ParsedNode | null, path: Path): Found {
  if (isMap(node)) {
    for (const { key, value } of node.items) {
      if (!isScalar(key)) continue
      yield [[...path, String(key.value)], key.range[0]]
      yield * yamlParts(value, [...path, String(key.value)])
    }
  } else if (isSeq(node)) {
    for (const [at, item] of node.items.entries()) {
      yield [[...path, at], item.range[0]]
      yield * yamlParts(item, [...path, at])
    }
  }
}

function * tomlParts (nodes: Array<AST.TOMLTable | AST.TOMLKeyValue>, path: Path): Found {
  for (const node of nodes) {
    const steps = node.type === 'TOMLTable'
      ? node.resolvedKey
      : node.key.keys.map((part) => part.type === 'TOMLBare' ? part.name : part.value)
    for (const at of steps.keys()) yield [[...path, ...steps.slice(0, at + 1)], node.range[0]]
    if (node.type === 'TOMLTable') yield * tomlParts(node.body, steps)
  }
}
