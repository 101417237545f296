import { readU64 } from '../../lib/binary.ts'
import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import { jsonBytes } from '../../model/json/raw-json.ts'
import { updatedCollection, type CollectionRow, type TenantRow } from '../rows/catalog.ts'
import { accessRows, auditRows } from '../rows/access.ts'
import type { Batch, Family, Row, Store } from '../rows/store.ts'
import { dataOf, decodeChange, headOf, ringFlagOf, timestampOf, type Change } from '../rows/change.ts'
import { putChange } from '../rows/change-rows.ts'
import {
  allKeys, changeKey, collectionRange, collectionRowKey, collectionRows, isInRange, metaKeys, tenantRowKey, tenantRows,
  valueKeyName,
} from '../rows/keys.ts'
import { expiryIndexKey } from '../rows/expiry.ts'
import { leaseRows } from '../rows/leases.ts'
import { markRows } from '../rows/marks.ts'
import { proposalRows } from '../rows/proposals.ts'
import { decodePosition, encodePosition, type Position } from '../rows/meta.ts'
import { valueExpiry, valueRevision } from '../rows/value.ts'
import { readableRows } from './readable-rows.ts'

/**
 * Copies everything readable from a damaged store to an empty one: settings, access records, leases, catalog, changes
 * and values. Each value is stored up to three times: in the history, in the feed of its tenant, and by key. The result
 * contains the newest readable copy.
 *
 * In a damaged store, some column families can be newer than others. The copy therefore contains only rows up to the
 * stored position, so that the following log entries can be applied to it. Without these entries, it contains all rows.
 *
 * @param onRead called with the number of rows after each read
 * @param canContinue returns true if the log has the entries after a position
 * @returns the damaged parts
 */
export async function rebuild (
  damaged: Store, to: Store, onRead: (rows: number) => void, canContinue = (_position: Position) => true
): Promise<string[]> {
  const damage: string[] = []
  const rowsOf = (family: Family): AsyncGenerator<Row[]> => (
    counted(readableRows(damaged, family, (reason) => damage.push(`database, ${family}: ${reason}`)), onRead))

  const meta = new Map<string, Buffer>()
  for await (const rows of rowsOf('meta')) for (const { key, value } of rows) meta.set(key.toString(), value)
  const stored = meta.get(metaKeys.applied.toString())
  if (stored === undefined) damage.push('database: the log position is unreadable, so the log was not applied')
  const position = decodePosition(stored ?? null)
  const takesAll = stored === undefined || !canContinue(position)
  const revisionMax = takesAll ? Number.MAX_SAFE_INTEGER : position.revision

  for (const family of ['tenant_changes', 'changes'] as const) {
    for await (const rows of rowsOf(family)) {
      await write(to, (batch) => {
        for (const { key, value } of rows) {
          const revision = readU64(key, key.length - 8)
          if (revision <= revisionMax) batch.put('changes', changeKey(revision), value)
        }
      })
    }
  }
  const catalog = new SalvagedCatalog()
  const last = await replay(counted(to.scanChunks('changes', allKeys), onRead), to, catalog)

  for await (const rows of rowsOf('entries')) {
    const copies = await to.getMany(rows.map(({ key }) => ({ family: 'entries', key })))
    await write(to, (batch) => {
      for (const [at, { key, value }] of rows.entries()) {
        const revision = valueRevision(value)
        const copy = copies[at]!
        const isNewer = copy === null || valueRevision(copy) < revision
        if (isNewer && revision <= revisionMax) batch.put('entries', key, value)
      }
    })
  }
  for await (const rows of rowsOf('catalog')) {
    catalog.addRows(rows, revisionMax)
    const ranges = [accessRows, auditRows, leaseRows, markRows, proposalRows]
    const kept = rows.filter(({ key }) => ranges.some((range) => isInRange(key, range)))
    await write(to, (batch) => { for (const { key, value } of kept) batch.put('catalog', key, value) })
  }
  catalog.removeDuplicates()
  const lostCollections = await removeOrphans(to, catalog)
  if (lostCollections > 0) damage.push(`database: ${lostCollections} collections have no name, so their values were left out`)
  await indexExpiries(to)

  await write(to, (batch) => {
    catalog.write(batch)
    for (const key of [metaKeys.clusterId, metaKeys.clusterVersion, metaKeys.settings, metaKeys.lostRanges]) {
      const value = meta.get(key.toString())
      if (value !== undefined) batch.put('meta', key, value)
    }
    batch.put('meta', metaKeys.applied, encodePosition({ ...position, ...takesAll && last.revision > position.revision && last, hasUsage: false, indexedSince: null }))
  })
  return damage
}

async function * counted (chunks: AsyncIterable<Row[]>, onRead: (rows: number) => void): AsyncGenerator<Row[]> {
  for await (const rows of chunks) {
    onRead(rows.length)
    yield rows
  }
}

/** Applies the copied changes in order. Returns the revision and time of the last change. */
async function replay (
  changes: AsyncIterable<Row[]>, store: Store, catalog: SalvagedCatalog
): Promise<{ revision: number, timestamp: number }> {
  const last = { revision: 0, timestamp: 0 }
  for await (const rows of changes) {
    await write(store, (batch) => {
      for (const row of rows) {
        const change = decodeChange(readU64(row.key, 0), row.value)
        const { revision, scope: { key } } = change
        last.revision = revision
        last.timestamp = timestampOf(change)
        if (key === null) catalog.apply(change)
        putChange(batch.list, change, ['entries'])
      }
    })
  }
  return last
}

/** Lists the copied values under their deadlines and leases. */
async function indexExpiries (store: Store): Promise<void> {
  for await (const rows of store.scanChunks('entries', allKeys)) {
    await write(store, (batch) => {
      for (const { key, value } of rows) {
        const expiry = valueExpiry(value)
        if (expiry === undefined) continue
        const ids = { tenant: readU64(key, 0), collection: readU64(key, 8), key: valueKeyName(key) }
        batch.put('catalog', expiryIndexKey(expiry, ids), Buffer.alloc(0))
      }
    })
  }
}

/** Deletes the values of deleted and unnamed collections. Returns the number of unnamed collections. */
async function removeOrphans (store: Store, catalog: SalvagedCatalog): Promise<number> {
  let lost = 0
  for (let start = allKeys.start; ;) {
    let next: Row | null = null
    for await (const row of store.scan('entries', { start, end: allKeys.end }, { limit: 1 })) next = row
    if (next === null) return lost
    const [tenant, collection] = [readU64(next.key, 0), readU64(next.key, 8)]
    const range = collectionRange(tenant, collection)
    const state = catalog.stateOf(tenant, collection)
    if (state !== 'exists') await write(store, (batch) => batch.deleteRange('entries', range))
    if (state === 'unknown') lost++
    start = range.end
  }
}

/** Tenants and collections by id. The row is null if the tenant or collection is deleted. */
class SalvagedCatalog {
  readonly #tenants = new Map<number, TenantRow | null>()
  readonly #collections = new Map<number, CollectionRow | null>()

  apply ({ revision, scope: { type, tenants, collection }, text }: Change): void {
    const { tenant: name = '', collection: collectionName = '' } = headOf(text)
    const [parent = 0, id = 0] = [tenants.at(-2), tenants.at(-1)]
    switch (type) {
      case 'tenant-create':
      case 'tenant-rename': {
        const segment = name.slice(name.lastIndexOf('/') + 1)
        this.#tenants.set(id, { id, parent, segment, revision, trimmedRevision: 0, ...ringFlagOf({ text }) })
        break
      }
      case 'tenant-delete': this.#tenants.set(id, null); break
      case 'collection-create':
        this.#collections.set(collection, { id: collection, tenant: id, name: collectionName, revision })
        break
      case 'collection-update': {
        const before = this.#collections.get(collection) ?? null
        const update = decodeCollectionUpdate(dataOf(text)!)
        if (before !== null) this.#collections.set(collection, updatedCollection(before, update, revision))
        break
      }
      case 'collection-delete': this.#collections.set(collection, null)
    }
  }

  /** Adds tenants and collections from their rows, because some changes that created them can be unreadable. */
  addRows (rows: readonly Row[], revisionMax: number): void {
    for (const { key, value } of rows) {
      const map = isInRange(key, tenantRows) ? this.#tenants : isInRange(key, collectionRows) ? this.#collections : null
      if (map === null) continue
      const row = JSON.parse(value.toString()) as TenantRow & CollectionRow
      const known = map.get(row.id)
      if (row.revision > revisionMax || known === null) continue
      // The row of a collection also has the updates whose changes are unreadable.
      if (known === undefined || known.revision < row.revision || map === this.#collections) map.set(row.id, row)
    }
  }

  /**
   * Several tenants can have the same name if a deletion is unreadable. Keeps only the newest tenant with each name.
   */
  removeDuplicates (): void {
    const newest = new Map<string, TenantRow>()
    for (const row of this.#tenants.values()) {
      if (row === null) continue
      const name = `${row.parent}/${row.segment}`
      const other = newest.get(name)
      const isNewer = other === undefined || other.revision < row.revision
      if (isNewer) newest.set(name, row)
      if (other !== undefined) this.#tenants.set(isNewer ? other.id : row.id, null)
    }
  }

  stateOf (tenant: number, collection: number): 'exists' | 'deleted' | 'unknown' {
    const row = this.#collections.get(collection)
    const tenantState = this.#tenantState(tenant)
    if (tenantState === 'deleted' || row === null) return 'deleted'
    return row === undefined ? 'unknown' : tenantState
  }

  /** Writes the tenants and collections whose parents exist. */
  write (batch: Batch): void {
    for (const [id, row] of this.#tenants) {
      if (this.#tenantState(id) === 'exists') batch.put('catalog', tenantRowKey(id), jsonBytes(row))
    }
    for (const [id, row] of this.#collections) {
      if (row === null || this.stateOf(row.tenant, id) !== 'exists') continue
      batch.put('catalog', collectionRowKey(row.tenant, id), jsonBytes(row))
    }
  }

  #tenantState (id: number): 'exists' | 'deleted' | 'unknown' {
    if (id === 0) return 'exists'
    const row = this.#tenants.get(id)
    if (row === undefined) return 'unknown'
    return row === null ? 'deleted' : this.#tenantState(row.parent)
  }
}

async function write (store: Store, fill: (batch: Batch) => void): Promise<void> {
  const batch = store.batch()
  fill(batch)
  await batch.write()
}
