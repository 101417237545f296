import type { Responsible } from '../model/author-text.ts'

/** A change as in `GET /changes`, with its value as JSON text, because JavaScript numbers can lose digits. */
export interface Change extends Responsible {
  revision: number
  timestamp: string
  type: string
  tenant?: string
  collection?: string
  key?: string
  author?: string
  message?: string
  tags?: string[]
  /** Revision of the last change of the same atomic write, unless this change is the last one */
  writeEnd?: number
  /** The tenant from which a promotion has copied the value, and the revision at which it was read */
  promotedFrom?: { tenant: string, revision: number }
  ttlSeconds?: number
  lease?: string
  /** True if an expiry has caused the change */
  expired?: boolean
  /** Undefined if the change has no value, for example after a deletion. */
  data?: string
}

const dataMember = ',"data":'

/**
 * Parses a change, or another object whose last member is `data`. Strings in the other members cannot contain
 * `,"data":`, because their quotation marks are escaped.
 */
export function parseWithData<T extends { data?: string }> (text: string): T {
  const at = text.indexOf(dataMember)
  if (at === -1) return JSON.parse(text) as T
  return { ...JSON.parse(`${text.slice(0, at)}}`), data: text.slice(at + dataMember.length, text.lastIndexOf('}')) } as T
}

/** Parses the first array in a response, such as `{"changes":[...],"next":null}`. */
export function parseArrayWithData<T extends { data?: string }> (text: string): T[] {
  const items: T[] = []
  let depth = 0
  let start = 0
  for (const { 0: token, index } of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]/g)) {
    if (token.startsWith('"')) continue
    const isOpening = token === '[' || token === '{'
    // The array is at depth 1, and its items are objects at depth 2.
    if (isOpening && ++depth === 3) start = index
    if (isOpening) continue
    if (depth-- === 3) items.push(parseWithData(text.slice(start, index + 1)))
    if (depth === 1) break
  }
  return items
}

/** Describes a change of the sharing or the schemas of a collection. Returns undefined for other changes. */
export function updateText ({ type, data }: { type: string, data?: string | undefined }): string | undefined {
  if (type !== 'collection-update' || data === undefined) return undefined
  const { shared, pattern, schema } = JSON.parse(data) as { shared?: boolean, pattern?: string, schema?: unknown }
  if (shared !== undefined) return shared ? 'Start sharing' : 'Stop sharing'
  return `${schema === null ? 'Delete' : 'Set'} the schema for ${pattern}`
}

/** Describes what a change affects, such as `acme › settings › checkout`. */
export function placeOf ({ tenant, collection, key }: Pick<Change, 'tenant' | 'collection' | 'key'>): string {
  return [tenant, collection, key].filter((name) => name !== undefined).join(' › ') || 'event without a tenant'
}
