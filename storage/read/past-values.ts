import type { CollectionIds, StoredValue } from '../../model/types.ts'
import { firstRow, type Row, type View } from '../rows/store.ts'
import { decodeChange, type Change } from '../rows/change.ts'
import { changeKey, revisionOfKey, versionKey, versionKeyName, versionRange, versionsOfKeys } from '../rows/keys.ts'
import { decodeValue, encodeValue } from '../rows/value.ts'
import { decodeTrimmedVersion } from '../rows/versions.ts'
import type { KeyRange, KeysPage, KeysQuery } from './values.ts'

/**
 * Reads values as they were at an earlier revision. The history must still contain the changes since this revision.
 * Reads from a store that is being trimmed can return newer values, so the caller must check this after the read.
 */
type Reader = Pick<View, 'get' | 'scan' | 'scanChunks'>

/** Returns the value of a key at a revision, or null if the key did not exist. */
export async function readPastValue (
  store: Reader, ids: CollectionIds, key: string, revision: number
): Promise<StoredValue | null> {
  return valueOf(await readPastChange(store, ids, key, revision))
}

/** Returns the last change of a key at or before a revision, or null. */
export async function readPastChange (
  store: Reader, ids: CollectionIds, key: string, revision: number
): Promise<Change | null> {
  const range = versionRange(ids.tenant, ids.collection, key, 0, revision + 1)
  const version = await firstRow(store, 'history', range, { reverse: true })
  return version === null ? null : readVersion(store, ids, version)
}

/** Number of changes to load together. Values can be large. */
const historyChunk = 16

/** Returns the changes of a key before a revision, newest first. */
export async function * keyHistory (
  store: Reader, ids: CollectionIds, key: string, before: number
): AsyncGenerator<Change> {
  const range = versionRange(ids.tenant, ids.collection, key, 0, before)
  let last = before
  for await (const versions of store.scanChunks('history', range, { reverse: true })) {
    for (let at = 0; at < versions.length; at += historyChunk) {
      for (const change of await readVersions(store, ids, versions.slice(at, at + historyChunk))) {
        // While the history is trimmed, the same change can be found twice.
        if (change === null || change.revision >= last) continue
        last = change.revision
        yield change
      }
    }
  }
}

/** Reads the keys that existed at a revision, ordered by their UTF-8 bytes. */
export async function readPastKeys (
  store: Reader, ids: CollectionIds, revision: number, { prefix, after, limit, bytesMax, scanMax }: KeysQuery
): Promise<KeysPage> {
  const values: StoredValue[] = []
  let [bytes, scanned, last] = [0, 0, after]
  for await (const versions of versionsAt(store, ids, revision, { prefix, after, chunkSize: Math.min(limit, 64) })) {
    const changes = await readVersions(store, ids, versions)
    for (const [at, change] of changes.entries()) {
      if (values.length === limit || bytes >= bytesMax || scanned >= scanMax) return { values, next: last }
      last = versionKeyName(versions[at]!.key)
      scanned++
      const value = valueOf(change)
      if (value === null) continue
      values.push(value)
      bytes += value.data.length
    }
  }
  return { values, next: null }
}

/** Returns all values of a collection at a revision, ordered by key. */
export async function * pastValues (
  store: Reader, ids: CollectionIds, revision: number, range: KeyRange = {}
): AsyncGenerator<StoredValue> {
  for await (const versions of versionsAt(store, ids, revision, range)) {
    for (const change of await readVersions(store, ids, versions)) {
      const value = valueOf(change)
      if (value !== null) yield value
    }
  }
}

/** Returns the newest version of each key at a revision, in chunks. Deleted keys are included. */
export async function * versionsAt (
  store: Reader, { tenant, collection }: CollectionIds, revision: number,
  { prefix = '', after = null, chunkSize = 64 }: { prefix?: string, after?: string | null, chunkSize?: number } = {}
): AsyncGenerator<Row[]> {
  let found: Row[] = []
  let newest: Row | null = null
  for await (const rows of store.scanChunks('history', versionsOfKeys(tenant, collection, prefix, after))) {
    for (const row of rows) {
      if (revisionOfKey(row.key) > revision || versionKeyName(row.key) === '') continue
      if (newest !== null && !isSameKey(newest.key, row.key)) found.push(newest)
      newest = row
    }
    if (found.length < chunkSize) continue
    yield found
    found = []
  }
  if (newest !== null) found.push(newest)
  if (found.length > 0) yield found
}

function isSameKey (a: Buffer, b: Buffer): boolean {
  return a.length === b.length && a.compare(b, 0, b.length - 8, 0, a.length - 8) === 0
}

/** Returns the changes of versions. The result is null for a version that was removed with its collection. */
export function readVersions (store: Reader, ids: CollectionIds, versions: Row[]): Promise<Array<Change | null>> {
  return Promise.all(versions.map((version) => readVersion(store, ids, version)))
}

async function readVersion (
  store: Reader, { tenant, collection }: CollectionIds, { key, value }: Row
): Promise<Change | null> {
  const revision = revisionOfKey(key)
  if (revision === 0) return decodeTrimmedVersion(value)
  const row = await store.get('changes', changeKey(revision))
  if (row !== null) return decodeChange(revision, row)
  // The change was trimmed after the version was read.
  const trimmed = await store.get('history', versionKey(tenant, collection, versionKeyName(key), 0))
  return trimmed === null ? null : decodeTrimmedVersion(trimmed)
}

/** Returns null for a deletion. */
export function valueOf (change: Change | null): StoredValue | null {
  if (change === null || change.scope.type !== 'put') return null
  return decodeValue(change.scope.key!, encodeValue(change))
}
