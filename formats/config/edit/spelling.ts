/*
 * An edit can write a value again that has not changed, for example in place of an alias. JSON does not show whether it
 * was a date in TOML or a boolean in YAML 1.1, so the value gets its earlier text back.
 */
import type { Tree } from '../parse/tree.ts'
import { isSameTree, matchItems, matchNames } from './match-items.ts'
import type { Splice } from './splice.ts'

/** A value, and the way in which a file writes it. */
export interface Spelling {
  value: Tree
  /** The text of a scalar. Undefined if it cannot move to another place. */
  token?: Token | undefined
  /** The text of the name of a field. */
  key?: Token | undefined
  /** The fields or items, in the order of `value`. */
  parts: Spelling[]
}

export interface Token extends Splice {
  /** Matches the texts that have another meaning in this place. */
  forbidden?: RegExp | undefined
}

/** Returns the splices that give each unchanged scalar its earlier text. */
export function restoreSpelling (before: Spelling, after: Spelling): Splice[] {
  // Several aliases can lead to one token. The first visit is that of the anchor.
  const visited = new Set<Token>()
  const splices: Splice[] = []
  function restore (old: Token | undefined, token: Token | undefined): void {
    if (token === undefined || visited.has(token)) return
    visited.add(token)
    if (old === undefined || old.text === token.text || token.forbidden?.test(old.text) === true) return
    splices.push({ start: token.start, end: token.end, text: old.text })
  }
  function visit (old: Spelling | undefined, { value, token, parts }: Spelling): void {
    if (token !== undefined) return restore(old && isSameTree(old.value, value) ? old.token : undefined, token)
    const matches = old === undefined ? [] : matchParts(old.value, value)
    for (const [at, part] of parts.entries()) {
      const earlier = old?.parts[matches[at] ?? -1]
      restore(earlier?.key, part.key)
      visit(earlier, part)
    }
  }
  visit(before, after)
  return splices
}

function matchParts (old: Tree, value: Tree): Array<number | undefined> {
  if (old instanceof Map && value instanceof Map) return matchNames([...old.keys()], value.keys())
  return Array.isArray(old) && Array.isArray(value) ? matchItems(old, value) : []
}

export function listSpelling (parts: Spelling[]): Spelling {
  return { value: parts.map(({ value }) => value), parts }
}

export function mapSpelling (fields: Map<string, Spelling>): Spelling {
  return { value: new Map([...fields].map(([name, { value }]) => [name, value])), parts: [...fields.values()] }
}
