import { ParseError, parseTOML, type AST } from 'toml-eslint-parser'
import { LineError } from './line-error.ts'
import type { Members, Tree } from './tree.ts'

/**
 * Reads a TOML file. Dates and times become strings. This parser returns the source text of numbers, which others
 * round.
 *
 * @throws LineError
 */
export function parseToml (text: string): Members {
  const root: Members = new Map()
  for (const node of syntaxOf(text).body[0].body) {
    if (node.type === 'TOMLTable') addPairs(tableAt(root, node.resolvedKey), node.body)
    else addPairs(root, [node])
  }
  return root
}

/** @throws LineError */
export function syntaxOf (text: string): AST.TOMLProgram {
  try {
    return parseTOML(text, { tomlVersion: '1.1' })
  } catch (error) {
    throw error instanceof ParseError ? new LineError(`invalid TOML in column ${error.column + 1}: ${error.message}`, error.index) : error
  }
}

/** Returns the table at a path, and creates missing parts. A number is an index in an array of tables. */
function tableAt (table: Members, path: Array<string | number>): Members {
  let tree: Tree = table
  for (const [index, step] of path.entries()) {
    const empty = typeof path[index + 1] === 'number' ? [] : new Map()
    if (typeof step === 'number') {
      tree = (tree as Tree[])[step] ??= empty
    } else {
      const members = tree as Members
      tree = members.get(step) ?? empty
      members.set(step, tree)
    }
  }
  return tree as Members
}

function addPairs (table: Members, pairs: AST.TOMLKeyValue[]): Members {
  for (const { key, value } of pairs) {
    const path = key.keys.map((part) => part.type === 'TOMLBare' ? part.name : part.value)
    tableAt(table, path.slice(0, -1)).set(path.at(-1)!, valueOf(value))
  }
  return table
}

export function valueOf (node: AST.TOMLContentNode): Tree {
  if (node.type === 'TOMLArray') return node.elements.map(valueOf)
  if (node.type === 'TOMLInlineTable') return addPairs(new Map(), node.body)
  switch (node.kind) {
    case 'string':
    case 'boolean': return JSON.stringify(node.value)
    case 'integer':
    case 'float':
      if (/inf|nan/.test(node.number)) throw new LineError(`${node.number} is not possible in JSON. Use a string.`, node.range[0])
      return node.kind === 'integer' && /^0[box]/.test(node.number) ? String(node.bigint) : node.number.replace(/^\+/, '')
    default: return JSON.stringify(node.datetime)
  }
}
