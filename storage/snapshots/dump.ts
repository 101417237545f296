import { crc32c } from '@node-rs/crc32'
import { toTenant, type Catalog, type TenantNode } from '../rows/catalog.ts'
import { readCatalog } from '../read/catalog.ts'
import { effectiveValues } from '../read/inheritance.ts'
import { findPastTenant, undoChanges } from '../read/past-catalog.ts'
import { pastValues } from '../read/past-values.ts'
import { currentValues } from '../read/values.ts'
import { decodeChange, expiryMembers, timestampOf } from '../rows/change.ts'
import { changeRange, metaKeys } from '../rows/keys.ts'
import { checksumText, decodePosition } from '../rows/meta.ts'
import { describeCollection, effectiveCollections, sourcesOf, type Source } from '../rows/sources.ts'
import { escapeLineSeparators } from '../../model/json/raw-json.ts'
import { Problem } from '../../model/problem.ts'
import { Slices } from '../../model/slices.ts'
import type { StoredValue } from '../../model/types.ts'
import { firstRow, type View } from '../rows/store.ts'

/** Version of the dump format. A release reads only its own version. */
export const dumpVersion = 1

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
export async function createDump (
  view: View, { tenant, isVisible = null, damage = [], revision: wanted = null, inherits = false }: DumpOptions = {}
): Promise<Dump> {
  try {
    const position = decodePosition(await view.get('meta', metaKeys.applied))
    const clusterId = await view.get('meta', metaKeys.clusterId)
    const catalog = await readCatalog(view)
    // The revision can be newer than the view.
    const past = wanted === null || wanted >= position.revision ? null : wanted
    const revision = past ?? position.revision
    const now = past === null ? catalog : catalog.copy()
    await undoChanges(view, catalog, { from: revision + 1, until: position.revision })
    const top = findPastTenant(now, catalog, tenant ?? '') ?? undefined
    // The tenant may have been renamed since the access check.
    const isHidden = top !== undefined && isVisible !== null && !isVisible(top)
    if (tenant !== undefined && (top === undefined || isHidden)) throw new Problem('TENANT_NOT_FOUND', { tenant })
    const header = {
      version: dumpVersion,
      clusterId: clusterId?.toString() ?? null,
      revision,
      timestamp: new Date(past === null ? position.timestamp : await timeOf(view, revision)).toISOString(),
      ...(top === undefined ? {} : { tenant: top.name }),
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
      chunks: withChecksum(view, dumpRecords(view, { catalog, top, isVisible, past, inherits }, header), start),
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
  isVisible: ((tenant: TenantNode) => boolean) | null
  /** Null for the current state. */
  past: number | null
  inherits: boolean
}

async function * dumpRecords (
  view: View, { catalog, top, isVisible, past, inherits }: Part, header: object
): AsyncGenerator<Buffer> {
  yield line('dump', JSON.stringify(header))
  for (const tenant of catalog.tenants(top)) {
    if (top === undefined && isVisible?.(tenant) === false) continue
    yield line('tenant', JSON.stringify({ ...toTenant(tenant), id: String(tenant.id) }))
    const collections = inherits
      ? effectiveCollections(catalog, tenant)
      : [...catalog.collections(tenant)].map((collection) => ({ tenant, collection }))
    for (const source of collections) {
      const { id, name } = source.collection
      yield line('collection', collectionText(source, tenant))
      const place = `"tenant":${JSON.stringify(tenant.name)},"collection":${JSON.stringify(name)}`
      const ids = { tenant: tenant.id, collection: id }
      const values: AsyncIterable<StoredValue & { from?: string }> = inherits
        ? effectiveValues(view, sourcesOf(catalog, tenant, name), {}, past)
        : past === null ? currentValues(view, ids) : pastValues(view, ids, past)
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

/** Adds the tenant's own schemas, by their patterns. */
function collectionText (source: Source, tenant: TenantNode): string {
  const text = JSON.stringify(describeCollection(source, tenant))
  const { schemas } = source.collection
  if (schemas === undefined || source.tenant !== tenant) return text
  const members = schemas.map(({ pattern, text }) => `${JSON.stringify(pattern)}:${text}`)
  return escapeLineSeparators(Buffer.from(`${text.slice(0, -1)},"schemas":{${members.join()}}}`)).toString()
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
