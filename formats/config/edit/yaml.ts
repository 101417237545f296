import {
  isAlias, isMap, isScalar, isSeq, Lexer, parseDocument, type CST, type ParsedNode, type YAMLMap, type YAMLSeq,
} from 'yaml'
import { ExplainedError } from '../../../lib/explained-error.ts'
import type { Members, Tree } from '../parse/tree.ts'
import { textOf, yamlOptions } from '../parse/yaml-scalar.ts'
import { editBrackets } from './brackets.ts'
import { isSameTree, matchItems, matchNames, nextStep, type Matches, type Step } from './match-items.ts'
import type { Spelling } from './spelling.ts'
import {
  insertion, lineStart, nextLine, removal, skip, startsLine, swaps, withComments, type Span, type Splice,
} from './splice.ts'
import { readSpelling } from './yaml-spelling.ts'
import { blockOf, flowOf, styleOf, type Style } from './yaml-style.ts'

type Collection = YAMLMap.Parsed | YAMLSeq.Parsed

/** A field of a map, or an item of a list. */
interface Entry extends Span {
  key?: ParsedNode
  node: ParsedNode | null
  /** The tokens before the value: the colon or the hyphen, an anchor, a tag and comments. */
  tokens: CST.SourceToken[]
}

/** The values of anchors by name. */
type Anchors = Map<string, Tree>

export function edit (text: string, wanted: Members): Splice[] {
  const contents = contentsOf(text)
  const editor = new Editor(text)
  if (contents === null) return [insertion(text.length, blockOf(wanted, styleOf(text)))]
  if (!isMap(contents)) throw new ExplainedError('the file has no map')
  editor.editRoot(contents, wanted)
  return editor.moves.length > 0 ? editor.moves : editor.splices
}

export function spellingOf (text: string): Spelling {
  return readSpelling(text, contentsOf(text))
}

function contentsOf (text: string): ParsedNode | null {
  const options = { ...yamlOptions, merge: true, intAsBigInt: true, keepSourceTokens: true }
  const { contents, errors } = parseDocument(text, options)
  if (errors.length > 0) throw new ExplainedError('the file is invalid')
  return contents
}

export function commentsOf (text: string): string[] {
  const tokens = [...new Lexer().lex(text)]
  // The lexer announces a scalar with a control character.
  return tokens.filter((token, at) => token.startsWith('#') && tokens[at - 1] !== '\x1f')
}

/** Visits the nodes in the order of the file, so that each alias is compared with the new value of its anchor. */
class Editor {
  readonly splices: Splice[] = []
  /** These need a pass of their own, because they can move an anchor behind its alias. */
  readonly moves: Splice[] = []
  readonly #text: string
  readonly #style: Style
  readonly #anchors: Anchors = new Map()

  constructor (text: string) {
    this.#text = text
    this.#style = styleOf(text)
  }

  editRoot (map: YAMLMap.Parsed, wanted: Members): void {
    const [start, end] = map.range
    if (map.flow === true && wanted.size > 0 && this.#text.slice(start, end) === '{}') {
      this.splices.push(removal(start, skip(/[ \t]*\n?/y, this.#text, end)))
      this.splices.push(insertion(nextLine(this.#text, end), blockOf(wanted, this.#style)))
      return
    }
    this.#editCollection(map, wanted)
    if (map.flow !== true && wanted.size === 0) this.splices.push(insertion(this.#endOf(entriesOf(map).at(-1)!), '{}\n'))
  }

  #editValue (entry: Entry, wanted: Tree, isInFlow: boolean): void {
    const { node } = entry
    const hasItems = isMap(node) ? wanted instanceof Map : isSeq(node) && Array.isArray(wanted)
    if (hasItems && this.#isEditable(node as Collection, wanted as Members | Tree[], isInFlow)) {
      this.#editCollection(node as Collection, wanted as Members | Tree[])
    } else if (!isSameTree(valueOf(node, new Map(this.#anchors)), wanted)) {
      this.splices.push(isInFlow ? this.#replaceInFlow(entry, wanted) : this.#replaceInBlock(entry, wanted))
    } else {
      valueOf(node, this.#anchors)
    }
    if (node?.anchor !== undefined) this.#anchors.set(node.anchor, wanted)
  }

  #isEditable (node: Collection, wanted: Members | Tree[], isInFlow: boolean): boolean {
    if (node.flow !== true) return [...wanted].length > 0
    // The map in `[a: 1]` has no brackets, and the field in `{a}` has no colon.
    if (node.srcToken === undefined || entriesOf(node).some((entry) => entry.node === null)) return false
    // `{}` and `[]` are the only way to write an empty value, so they do not ask for the flow style.
    return isInFlow || !/^.\s*.$/.test(this.#text.slice(node.range[0], node.range[1]))
  }

  #editCollection (node: Collection, wanted: Members | Tree[]): void {
    const entries = entriesOf(node)
    const { matches, targets } = wanted instanceof Map
      ? this.#matchFields(entries, wanted)
      : this.#matchItems(entries, wanted)
    const step = nextStep(entries.length, matches)
    if (step.type !== 'move') {
      for (const [at, index] of matches.entries()) {
        const entry = entries[index ?? -1]
        if (entry === undefined) continue
        if (entry.key !== undefined) valueOf(entry.key, this.#anchors)
        if (isMerge(entry)) valueOf(entry.node, this.#anchors)
        else this.#editValue(entry, targets[at]![1], node.flow === true)
      }
    }
    const splices = node.flow === true
      ? editBrackets(this.#text, { start: node.range[0], end: node.range[1] }, entries, step, (at) => {
        const [name, value] = targets[at]!
        return name === undefined ? flowOf(value) : flowOf(new Map([[name, value]])).slice(1, -1)
      })
      : this.#editBlock(entries, step, targets)
    for (const splice of splices) (step.type === 'move' ? this.moves : this.splices).push(splice)
  }

  #matchItems (entries: Entry[], wanted: Tree[]): Plan {
    const anchors = new Map(this.#anchors)
    const matches = matchItems(entries.map(({ node }) => valueOf(node, anchors)), wanted)
    return { matches, targets: wanted.map((value) => [undefined, value]) }
  }

  #matchFields (entries: Entry[], wanted: Members): Plan {
    const names = entries.map((entry) => isMerge(entry) ? undefined : nameOf(entry.key!, this.#anchors))
    return (names.includes(undefined) ? this.#keepMerges(entries, names, wanted) : null) ??
      { matches: matchNames(names as string[], wanted.keys()), targets: [...wanted] }
  }

  /** Returns null if the merge keys bring a field that is not wanted, or put the fields in another order. */
  #keepMerges (entries: Entry[], names: Array<string | undefined>, wanted: Members): Plan | null {
    const anchors = new Map(this.#anchors)
    const merged: Members = new Map()
    const own = new Set(names)
    const rows = entries.flatMap((entry, index): Array<{ index?: number, name?: string, fields: string[] }> => {
      const name = names[index]
      if (name !== undefined) {
        if (!wanted.has(name)) return []
        valueOf(entry.node, anchors)
        if (entry.node?.anchor !== undefined) anchors.set(entry.node.anchor, wanted.get(name)!)
        return [{ index, name, fields: [name] }]
      }
      const fields = mergedBy(entry.node, anchors)
      addMissing(merged, fields)
      return fields === null ? [] : [{ index, fields: [...fields.keys()] }]
    })
    let at = 0
    for (const [name, value] of wanted) {
      at = Math.max(at, rows.findIndex(({ fields }) => fields.includes(name)) + 1)
      const isMerged = merged.has(name) && isSameTree(merged.get(name)!, value)
      if (!own.has(name) && !isMerged) rows.splice(at++, 0, { name, fields: [name] })
    }
    const order = [...new Set(rows.flatMap(({ fields }) => fields))]
    if (JSON.stringify(order) !== JSON.stringify([...wanted.keys()])) return null
    return { matches: rows.map(({ index }) => index), targets: rows.map(({ name }) => [name, wanted.get(name!)!]) }
  }

  #editBlock (entries: Entry[], step: Step, targets: Plan['targets']): Splice[] {
    const text = this.#text
    if (step.type === 'move') {
      const spans = entries.map((entry) => ({ start: withComments(text, entry.start), end: this.#endOf(entry) }))
      return swaps(text, spans, step.order)
    }
    const first = entries[0]!
    const indent = this.#indentOf(first)
    if (step.type === 'insert') {
      return [...step.after].map(([index, added]) => {
        const fields = added.map((at) => targets[at]!)
        const value = fields[0]![0] === undefined
          ? fields.map(([, value]) => value)
          : new Map(fields as Array<[string, Tree]>)
        const lines = indented(blockOf(value, this.#style), indent)
        if (index < 0) return insertion(withComments(text, first.start), lines + indent)
        return insertion(this.#endOf(entries[index]!), indent + lines)
      })
    }
    const inOwnLines = step.indexes.map((index) => entries[index]!).filter(({ start }) => startsLine(text, start))
    if (inOwnLines.length > 0 || step.indexes.length === 0) {
      return inOwnLines.map((entry) => removal(lineStart(text, entry.start), this.#endOf(entry)))
    }
    // The entry shares its line with the hyphen of a list, so the next line takes its place.
    return [removal(first.start, skip(/\s*/y, text, this.#endOf(first)))]
  }

  #replaceInFlow (entry: Entry, wanted: Tree): Splice {
    const { node, tokens } = entry
    const start = tokens.find(({ type }) => type === 'anchor' || type === 'tag')?.offset ?? node!.range[0]
    const space = this.#text[start - 1] === ':' ? ' ' : ''
    return { start, end: entry.end, text: space + anchorOf(node) + flowOf(wanted, node) }
  }

  #replaceInBlock (entry: Entry, wanted: Tree): Splice {
    const text = this.#text
    const { node, tokens, key } = entry
    const indicator = tokens.find(({ type }) => type === 'map-value-ind' || type === 'seq-item-ind')
    if (node === null || indicator === undefined) throw new ExplainedError('a key has no colon')
    const indent = this.#indentOf(entry)
    const end = nextLine(text, entry.end)
    // A comment with a deeper indentation would become a part of a block scalar.
    const style = { ...this.#style, blockScalars: this.#style.blockScalars && this.#endOf(entry) === end }
    const rendered = blockOf(key === undefined ? [wanted] : new Map([['k', wanted]]), style, node).replace(/^(k:|-) ?/, '')
    const isBlock = node.srcToken?.type.startsWith('block') === true
    const isLine = rendered.indexOf('\n') === rendered.length - 1 && (key !== undefined || typeof wanted === 'string')
    if (isLine && !isBlock && node.tag === undefined && node.range[1] > node.range[0]) {
      return { start: node.range[0], end: node.range[1], text: rendered.trimEnd() }
    }
    const start = indicator.offset + 1
    const header = node.srcToken?.type === 'block-scalar' ? node.srcToken.props as CST.SourceToken[] : []
    const above = [...tokens, ...header].find(({ type, offset }) => type === 'comment' && offset >= start && offset < nextLine(text, start))
    const comment = above !== undefined ? ` ${above.source}` : isBlock ? '' : text.slice(entry.end, end - 1).trimEnd()
    const anchor = anchorOf(node)
    // An anchor or a comment needs the line of the hyphen for itself.
    const isCompact = key === undefined && typeof wanted !== 'string' && [...wanted].length > 0
    const [head, ...rest] = (isCompact && anchor + comment !== '' ? `\n  ${rendered}` : rendered).split('\n')
    return { start, end, text: indented([` ${anchor}${head}`.trimEnd() + comment, ...rest].join('\n'), indent) }
  }

  #indentOf ({ start }: Entry): string {
    return ' '.repeat(start - lineStart(this.#text, start))
  }

  /** Returns the start of the line after an entry, and after the comments that are indented below it. */
  #endOf (entry: Entry): number {
    const comments = new RegExp(`(?:(?:[ \\t]*\\n)*${this.#indentOf(entry)}[ \\t]+#[^\\n]*\\n)*`, 'y')
    return skip(comments, this.#text, nextLine(this.#text, entry.end))
  }
}

/** The entries that a collection will have. An item of a list and a merge key have no name. */
interface Plan {
  matches: Matches
  targets: Array<[name: string | undefined, value: Tree]>
}

function entriesOf (collection: Collection): Entry[] {
  const startOf = (tokens: CST.SourceToken[], node: ParsedNode): number => (
    tokens.find(({ type }) => /^(anchor|tag|seq-item-ind|explicit-key-ind)$/.test(type))?.offset ?? node.range[0])
  if (isMap(collection)) {
    return collection.items.map(({ key, value: node, srcToken }) => {
      const tokens = srcToken?.sep ?? []
      return { key, node, tokens, start: startOf(srcToken?.start ?? [], key), end: endOf(node ?? key, tokens) }
    })
  }
  const sources = (collection.srcToken as CST.BlockSequence).items as CST.CollectionItem[]
  const items = collection.flow === true ? sources : sources.filter(({ start }) => start.some(({ type }) => type === 'seq-item-ind'))
  return collection.items.map((node, index) => {
    const tokens = items[index]!.start
    return { node, tokens, start: startOf(tokens, node), end: endOf(node, tokens) }
  })
}

/** The ranges of the library can include the comments after a value. */
function endOf (node: ParsedNode, tokens: CST.SourceToken[]): number {
  if ((isMap(node) || isSeq(node)) && (node.flow !== true || node.srcToken === undefined)) {
    return entriesOf(node).at(-1)!.end
  }
  const last = tokens.findLast(({ type }) => !/^(space|newline|comment)$/.test(type))
  return node.range[1] > node.range[0] || last === undefined ? node.range[1] : last.offset + last.source.length
}

/** Reads a node, and records its anchors. An alias without an anchor equals no value. */
function valueOf (node: ParsedNode | null, anchors: Anchors): Tree {
  if (node === null) return 'null'
  if (isAlias(node)) return anchors.get(node.source) ?? '*'
  let value: Tree
  if (isScalar(node)) {
    value = typeof node.value === 'string' ? JSON.stringify(node.value) : typeof node.value === 'symbol' ? '<<' : textOf(node)
  } else if (isSeq(node)) {
    value = node.items.map((item) => valueOf(item, anchors))
  } else {
    value = new Map()
    for (const pair of node.items) {
      if (isMerge(pair)) addMissing(value, mergedBy(pair.value, anchors))
      else value.set(nameOf(pair.key, anchors), valueOf(pair.value, anchors))
    }
  }
  if (node.anchor !== undefined) anchors.set(node.anchor, value)
  return value
}

function nameOf (key: ParsedNode, anchors: Anchors): string {
  const json = String(valueOf(key, anchors))
  return json.startsWith('"') ? JSON.parse(json) as string : json
}

/** The library represents the merge key `<<` as a symbol. */
function isMerge ({ key }: { key?: ParsedNode }): boolean {
  return isScalar(key) && typeof key.value === 'symbol'
}

/** Returns the fields that a merge key brings, or null if a source is no longer a map. */
function mergedBy (node: ParsedNode | null, anchors: Anchors): Members | null {
  const members: Members = new Map()
  for (const source of [valueOf(node, anchors)].flat()) {
    if (!(source instanceof Map)) return null
    addMissing(members, source)
  }
  return members
}

function addMissing (members: Members, source: Members | null): void {
  for (const [name, member] of source ?? []) if (!members.has(name)) members.set(name, member)
}

function anchorOf (node: ParsedNode | null): string {
  return node?.anchor === undefined ? '' : `&${node.anchor} `
}

/** Indents all lines after the first one, except empty lines. */
function indented (lines: string, indent: string): string {
  return lines.replace(/\n(?=[^\n])/g, `\n${indent}`)
}
