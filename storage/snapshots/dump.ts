import { crc32c } from '@node-rs/crc32'
import { idsOf, toTenant, type Catalog, type TenantNode } from '../rows/catalog.ts'
import { ChangedKeys } from '../read/changed-keys.ts'
import { effectiveValues } from '../read/inheritance.ts'
import { pastValues, readPastValue } from '../read/past-values.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'
import { currentValues } from '../read/values.ts'
import { decodeChange, expiryMembers, timestampOf } from '../rows/change.ts'
import { changeRange, metaKeys } from '../rows/keys.ts'
import { decodePosition } from '../rows/meta.ts'
import { checksumText } from '../../lib/crc32c.ts'
import { describeCollection, effectiveCollections, sourcesOf, type Source } from '../rows/sources.ts'
import { escapeLineSeparators, jsonWith } from '../../model/json/raw-json.ts'
import { Problem } from '../../model/problem.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import type { StoredValue } from '../../model/types.ts'
import { firstRow, type View } from '../rows/store.ts'
import { readDumpCatalog } from './dump-catalog.ts'
import { dumpVersion } from '../../formats/backup/header.ts'

export interface Dump {
  /** Revision of the dump. Changes after this revision bring the data up to date. */
  revision: number
  /** Id of the selected tenant, or 0 for all tenants. */
  tenant: number
  /** With `inherits`, all sources of the selected tenant. */
  sources: Source[]
  /** Lines of JSON: a header, the records, and a checksum of all previous lines. */
  chunks: AsyncGenerator<Buffer>
  /** Releases the view. Must be called if `chunks` is never read. */
  discard: () => Promise<void>
}

export interface DumpOptions {
  /** Limits the dump to this tenant and its descendants. A name or an id. */
  tenant?: string | undefined
  /**
   * Selects the visible tenants. The descendants of a visible `tenant` are always included. The header then marks the
   * dump as partial.
   */
  isVisible?: ((tenant: TenantNode) => boolean) | null
  /** Unreadable parts of the database, for the header. */
  damage?: readonly string[]
  /** Exports the state at this earlier revision. The history must contain all changes since. */
  revision?: number | null
  /** Exports the effective values of each tenant. */
  inherits?: boolean
  /** Limits the dump to this collection of `tenant`. */
  collection?: string | undefined
  /**
   * Omits keys that were not written between this revision and that of the dump, where this saves work. Requires
   * `tenant`. The history must contain all changes since.
   */
  comparedTo?: number | null
  /** The database of the view. With it, the dump of one tenant does not read the rows of all tenants. */
  database?: ReadableDatabase
}

/**
 * Exports the state of the database at one revision. Parent tenants come before their children. Each tenant is followed
 * by its collections and their keys in order.
 *
 * The view is released when the caller has read `chunks` or stops reading. A caller that never reads `chunks` must call
 * `discard`.
 *
 * @throws Problem TENANT_NOT_FOUND
 */
export async function createDump (view: View, options: DumpOptions = {}): Promise<Dump> {
  const { tenant, collection, isVisible = null, damage = [], revision: wanted = null, inherits = false } = options
  try {
    const position = decodePosition(await view.get('meta', metaKeys.applied))
    const clusterId = await view.get('meta', metaKeys.clusterId)
    // The revision can be newer than the view.
    const past = wanted === null || wanted >= position.revision ? null : wanted
    const revision = past ?? position.revision
    const descendants = collection === undefined
    const selection = { view, newest: position.revision, database: options.database, descendants }
    const { catalog, top } = await readDumpCatalog(selection, tenant, revision)
    // The tenant may have been renamed since the access check.
    const isHidden = top !== undefined && isVisible !== null && !isVisible(top)
    if (tenant !== undefined && (top === undefined || isHidden)) throw new Problem('TENANT_NOT_FOUND', { tenant })
    let other: Part['other'] = null
    if (typeof options.comparedTo === 'number') {
      const compared = Math.min(options.comparedTo, position.revision)
      const state = await readDumpCatalog(selection, String(top!.id), compared)
      const changed = new ChangedKeys(view, Math.min(revision, compared), Math.max(revision, compared))
      if (state.top !== undefined && isVisible?.(state.top) !== false) other = { ...state, top: state.top, changed }
    }
    const part = { catalog, top, collection, isVisible, past, revision, inherits, other }
    const header = {
      version: dumpVersion,
      clusterId: clusterId?.toString() ?? null,
      revision,
      timestamp: new Date(past === null ? position.timestamp : await timeOf(view, revision)).toISOString(),
      ...(top === undefined ? {} : { tenant: top.name }),
      ...(collection === undefined ? {} : { collection }),
      ...(isVisible === null ? {} : { partial: true }),
      ...(inherits ? { inherit: true } : {}),
      ...(damage.length === 0 ? {} : { damage }),
    }
    let isStarted = false
    const start = (): void => { isStarted = true }
    return {
      revision,
      tenant: top?.id ?? 0,
      sources: inherits && top !== undefined
        ? effectiveCollections(catalog, top).flatMap(({ collection }) => sourcesOf(catalog, top, collection.name))
        : [],
      chunks: withChecksum(view, dumpRecords(view, part, header), start),
      discard: async () => { if (!isStarted) await view.release() },
    }
  } catch (error) {
    await view.release()
    throw error
  }
}

interface Part {
  catalog: Catalog
  top: TenantNode | undefined
  collection: string | undefined
  isVisible: ((tenant: TenantNode) => boolean) | null
  /** Null for the current state. */
  past: number | null
  revision: number
  inherits: boolean
  /** The state at `comparedTo`. */
  other: { catalog: Catalog, top: TenantNode, changed: ChangedKeys } | null
}

type DumpedValue = StoredValue & { from?: string }

async function * dumpRecords (view: View, part: Part, header: object): AsyncGenerator<Buffer> {
  const { catalog, top, collection: only, isVisible, inherits } = part
  yield line('dump', JSON.stringify(header))
  for (const tenant of only === undefined ? catalog.tenants(top) : [top!]) {
    if (top === undefined && isVisible?.(tenant) === false) continue
    yield line('tenant', JSON.stringify({ ...toTenant(tenant), id: String(tenant.id) }))
    const collections = inherits
      ? effectiveCollections(catalog, tenant)
      : [...catalog.collections(tenant)].map((collection) => ({ tenant, collection }))
    for (const source of collections) {
      const { name } = source.collection
      if (name !== (only ?? name)) continue
      const sources = inherits ? sourcesOf(catalog, tenant, name) : [source]
      const keys = part.other === null ? null : await changedKeysOf(part, tenant, sources)
      yield line('collection', collectionText(source, tenant, keys !== null))
      const place = `"tenant":${JSON.stringify(tenant.name)},"collection":${JSON.stringify(name)}`
      const values = keys === null ? allValues(view, part, sources) : valuesOf(view, part, sources, keys)
      for await (const value of values) {
        const { key, from, revision, timestamp, data } = value
        yield escapeLineSeparators(Buffer.concat([
          Buffer.from(`{"entry":{${place},"key":${JSON.stringify(key)}${from === undefined ? '' : `,"from":${JSON.stringify(from)}`},` +
            `"revision":${revision},"timestamp":"${new Date(timestamp).toISOString()}"${expiryMembers(value)},"data":`),
          data,
          Buffer.from('}}\n'),
        ]))
      }
    }
  }
}

function allValues (view: View, { past, inherits }: Part, sources: Source[]): AsyncIterable<DumpedValue> {
  if (inherits) return effectiveValues(view, sources, {}, past)
  const ids = idsOf(sources[0]!.collection)
  return past === null ? currentValues(view, ids) : pastValues(view, ids, past)
}

/** Returns null if any key can differ: the other state has the collection under another name, or with other sources. */
async function changedKeysOf (
  { top, inherits, other }: Part, tenant: TenantNode, sources: Source[]
): Promise<string[] | null> {
  const same = other!.catalog.tenantById(tenant.id)
  if (same?.name.slice(other!.top.name.length) !== tenant.name.slice(top!.name.length)) return null
  const others = sourcesOf(other!.catalog, same, sources[0]!.collection.name)
    .filter((source) => inherits || source.tenant === same)
  const [ids, otherIds] = [sources, others].map((list) => list.map(({ collection }) => collection.id).join())
  if (ids !== otherIds) return null
  return await other!.changed.find(top!.id, sources.map(({ collection }) => idsOf(collection)))
}

/** Number of keys to read together. Values can be large. */
const keysPerRead = 32

async function * valuesOf (
  view: View, { revision, inherits }: Part, sources: Source[], keys: string[]
): AsyncGenerator<DumpedValue> {
  const read = async (key: string): Promise<DumpedValue[]> => {
    for (const source of sources) {
      const value = await readPastValue(view, idsOf(source.collection), key, revision)
      if (value !== null) return [inherits ? { ...value, from: source.tenant.name } : value]
    }
    return []
  }
  for (let at = 0; at < keys.length; at += keysPerRead) {
    yield * (await Promise.all(keys.slice(at, at + keysPerRead).map(read))).flat()
  }
}

/** Adds the tenant's own schemas, by their patterns. */
function collectionText (source: Source, tenant: TenantNode, isChangedOnly: boolean): string {
  const text = JSON.stringify({ ...describeCollection(source, tenant), ...isChangedOnly && { changedOnly: true } })
  const { schemas } = source.collection
  if (schemas === undefined || source.tenant !== tenant) return text
  const members = schemas.map(({ pattern, text }) => `${JSON.stringify(pattern)}:${text}`)
  return escapeLineSeparators(Buffer.from(jsonWith(text, { schemas: `{${members.join()}}` }))).toString()
}

/** Returns the time of the first change from a revision on. The change of the revision itself may have been trimmed. */
async function timeOf (view: View, revision: number): Promise<number> {
  const row = await firstRow(view, 'changes', changeRange(revision, Number.MAX_SAFE_INTEGER))
  return row === null ? 0 : timestampOf(decodeChange(revision, row.value))
}

/** Combines lines into larger chunks and appends the number of lines and their checksum. */
async function * withChecksum (view: View, records: AsyncGenerator<Buffer>, start: () => void): AsyncGenerator<Buffer> {
  start()
  const slices = new Slices()
  let checksum = 0
  let count = 0
  let lines: Buffer[] = []
  let bytes = 0
  try {
    for await (const record of records) {
      checksum = crc32c(record, checksum)
      count++
      lines.push(record)
      bytes += record.length
      if (bytes < chunkBytes) continue
      yield Buffer.concat(lines)
      if (slices.isOver) await slices.next()
      lines = []
      bytes = 0
    }
    lines.push(line('end', JSON.stringify({ lines: count, crc32c: checksumText(checksum) })))
    yield Buffer.concat(lines)
  } finally {
    await view.release()
  }
}

const chunkBytes = 64 * 1024

function line (kind: string, json: string): Buffer {
  return Buffer.from(`{"${kind}":${json}}\n`)
}
