import { LineError, lineOf, type Warn } from './line-error.ts'
import { merge, type Tree } from './tree.ts'

/** A part of a YAML or .properties file. */
export interface Document {
  /** Position in the text, in characters. */
  offset: number
  /** @throws LineError */
  read: () => Tree
}

/**
 * The documents to merge, in this order. The first document is 1. `each` merges nothing: the result is an object with
 * the documents by their first lines. `only` is for a command that cannot choose.
 */
export type Selection = number[] | 'all' | 'each' | 'only'

/**
 * Returns the value of a file with at least one document.
 *
 * @throws LineError if the file has several documents, and the selection is missing or names a missing document
 */
export function selectDocuments (
  text: string, documents: Document[], selection: Selection | undefined, warn: Warn
): Tree {
  if (selection === 'each') return byLine(text, documents)
  const [first, second] = documents
  if (second === undefined) {
    // A folder can contain files with one document and files with several.
    if (Array.isArray(selection) && !selection.includes(1)) warn('the file has only one document, so --documents is ignored', 0)
    return first!.read()
  }
  const fail = (fix: string): never => {
    const lines = documents.slice(0, 10).map(({ offset }) => lineOf(text, offset)).join(', ')
    throw new LineError(`the file has ${documents.length} documents, at lines ${lines}${documents.length > 10 ? ', ...' : ''}. ${fix}`, second.offset)
  }
  if (selection === undefined) return fail('Choose one with `import --documents 1`, or merge them with `--documents 1,2` or `--documents all`.')
  if (selection === 'only') return fail('Keep one document in each file. If they are profiles of Spring, use `apply --spring`.')
  const chosen = selection === 'all'
    ? documents
    : selection.map((number) => documents[number - 1] ?? fail(`Remove ${number} from --documents.`))
  const trees = chosen.map(({ read, offset }) => {
    const tree = read()
    if (chosen.length > 1 && !(tree instanceof Map)) throw new LineError('only objects can be merged. Choose a single document.', offset)
    return tree
  })
  return trees.reduce(merge)
}

function byLine (text: string, documents: Document[]): Tree {
  let [line, start] = [1, 0]
  return new Map(documents.map(({ offset, read }) => {
    line += lineOf(text.slice(start), offset - start) - 1
    start = offset
    return [String(line), read()]
  }))
}
