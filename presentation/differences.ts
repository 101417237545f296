/* Summaries of changes, for the previews of the command line and the console. */
import { countText } from '../lib/amounts.ts'

interface CollectionKeys {
  tenant: string
  collection: string
  keys: string[]
}

const deletedThings = [
  { type: 'tenant-delete', noun: 'tenant', content: ' with all data' },
  { type: 'collection-delete', noun: 'collection', content: ' with all keys' },
  { type: 'delete', noun: 'key', content: '' },
]

export function isDeletion ({ type }: { type: string }): boolean {
  return type.endsWith('delete')
}

/** Counts the deletions among changes, such as `1 collection with all keys, 2 keys`. */
export function deletionsText (changes: ReadonlyArray<{ type: string }>): string {
  return deletedThings.flatMap(({ type, noun, content }) => {
    const { length } = changes.filter((change) => change.type === type)
    return length === 0 ? [] : countText(length, noun) + content
  }).join(', ')
}

/** Groups the changed keys by their collections. */
export function keysByCollection (
  changes: Iterable<{ tenant: string, collection?: string, key?: string }>
): CollectionKeys[] {
  const places = new Map<string, CollectionKeys>()
  for (const { tenant, collection, key } of changes) {
    if (collection === undefined || key === undefined) continue
    const id = JSON.stringify([tenant, collection])
    if (!places.has(id)) places.set(id, { tenant, collection, keys: [] })
    places.get(id)!.keys.push(key)
  }
  return [...places.values()]
}
