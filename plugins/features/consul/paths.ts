import { posix } from 'node:path'
import { defaultCollection, splitFlatPath } from '../../../model/flat-path.ts'
import { Problem } from '../../../model/problem.ts'

/** One key of Consul, or all keys that start with a text. */
export interface Selection {
  path: string
  isPrefix: boolean
  /** The values are not read. */
  namesOnly?: boolean
  /** Keys with this text after the prefix are listed as one folder. Requires `namesOnly`. */
  separator?: string
}

/** Stores the folder `web/` in the collection `web`, because a key cannot be empty. */
const folderKey = '/'

/** Returns the path of a key. No two keys have the same path, unless the name of a collection contains a slash. */
export function pathOf (collection: string, key: string): string {
  if (key === folderKey) return `${collection}/`
  return collection === defaultCollection && !key.includes('/') ? key : `${collection}/${key}`
}

/** @throws Problem INVALID_FIELD if the path is empty, or would share its key with another path */
export function placeOf (path: string): { collection: string, key: string } {
  if (path === '') throw new Problem('INVALID_FIELD', { field: 'path', reason: 'has no key after /v1/kv/. For all keys, add ?recurse' })
  const { collection, key: rest } = splitFlatPath(path)
  const key = rest === '' ? folderKey : rest
  const usual = pathOf(collection, key)
  if (usual === path) return { collection, key }
  throw new Problem('INVALID_FIELD', { field: 'path', reason: `names the same key as ${JSON.stringify(usual)}. Use that path` })
}

/** Returns the text with which all selected keys of a collection start. Null if the collection can have none. */
export function keyPrefixIn ({ path, isPrefix }: Selection, collection: string): string | null {
  if (collection.includes('/')) return null
  if (isPrefix && collection.startsWith(path)) return ''
  const place = splitFlatPath(path)
  if (place.collection !== collection) return null
  return !isPrefix && place.key === '' ? folderKey : place.key
}

export function selects ({ path, isPrefix }: Selection, collection: string, key: string): boolean {
  return isPrefix ? pathOf(collection, key).startsWith(path) : pathOf(collection, key) === path
}

/** Cuts a path after the first separator that follows the prefix. */
export function foldPath ({ path: prefix, separator = '' }: Selection, path: string): string {
  const at = separator === '' ? -1 : path.indexOf(separator, prefix.length)
  return at === -1 ? path : path.slice(0, at + separator.length)
}

/** Resolves repeated slashes and the segments `.` and `..`, as the redirects of Consul do. */
export function cleanPath (path: string): string {
  return posix.normalize(`/${path}`).slice(1)
}
