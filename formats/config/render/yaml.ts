import { parseDocument, visit, type ToStringOptions } from 'yaml'
import { typographicQuotes } from '../parse/invisible.ts'
import { falseSpace, isNewNumber, NumberText, yamlOptions } from '../parse/yaml-scalar.ts'

/** The library does not escape these characters, but other readers reject them or read them as line ends. */
const unprintable = /[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]/g

interface Style extends ToStringOptions {
  /** Writes `[]` and `{}` in the line of their key. Without `indentSeq`, a list in the next line would be invalid. */
  emptyInLine?: boolean
}

/** Converts JSON text to YAML that readers of YAML 1.1 and 1.2 read as the same value. */
export function renderYaml (json: string, { emptyInLine = false, ...style }: Style = {}): string {
  const document = parseDocument(json, { ...yamlOptions, compat: 'yaml-1.1' })
  visit(document, {
    Collection (_, node) { node.flow = emptyInLine && node.items.length === 0 },
    Scalar (_, node) {
      const { value } = node
      if (value instanceof NumberText && isNewNumber(value.text)) node.tag = 'tag:yaml.org,2002:float'
      // All strings of JSON have double quotes. Without a type, the library chooses the style.
      if (typeof value !== 'string' || !needsQuotes(value, node === document.contents)) delete node.type
    },
  })
  return escapeUnprintable(document.toString({ lineWidth: 0, doubleQuotedAsJSON: true, ...style }))
}

/** The characters must be inside double quotes. */
export function escapeUnprintable (yaml: string): string {
  return yaml.replace(unprintable, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** Returns true if the library would choose a style that some reader gets wrong. */
function needsQuotes (text: string, isRoot: boolean): boolean {
  // YAML 1.1 has types for `=`, `<<` and dates. The library misses some of their forms.
  if (text.search(unprintable) >= 0 || /^(=|<<|\d{4}-\d\d?-\d\d?([Tt ][\d:. +Z-]+)?)$/.test(text)) return true
  // Without quotes, an import warns about such text.
  if (falseSpace.test(text) || typographicQuotes.test(text)) return true
  // Readers disagree on the indentation of a block at the root, and of a block that starts with white space.
  if (isRoot && /\n|^(%|---|\.\.\.)/.test(text)) return true
  return text.includes('\n') ? /^\s|\n[ \t]+$/.test(text) : text.includes('\t')
}
