import type { Family } from '../../../storage/rows/store.ts'

/** A change as returned by the API. */
export interface HistoryChange {
  revision: number
  timestamp: string
  type: string
  tenant?: string
  collection?: string
  key?: string
  tags?: string[]
  data?: unknown
}

interface Tenant {
  id: number
  parent: number
  segment: string
  revision: number
  trimmedRevision: number
}

interface Collection {
  id: number
  tenant: number
  name: string
  revision: number
  shared?: true | undefined
  schemas?: Array<{ pattern: string, revision: number, text: string }> | undefined
}

/** Families whose rows can be computed from the history. */
export type DerivedFamily = Exclude<Family, 'meta' | 'changes' | 'requests'>

const tenantKind = '74'
const collectionKind = '63'

/**
 * Replays the history from its first change and computes the expected rows of the derived families. Keys are
 * hexadecimal, and values are text.
 */
export class Replay {
  readonly rows: Record<DerivedFamily, Map<string, string>> = {
    tenant_changes: new Map(), entries: new Map(), catalog: new Map(), tags: new Map(), history: new Map(),
  }

  /** Revisions of the changes that created something, and of events. */
  readonly created = new Set<number>()

  readonly #tenants = new Map<string, Tenant>()
  readonly #collections = new Map<string, Collection>()
  /**
   * The changes that trimming removes from the feeds of tenants. `entry` is the row key of the tombstone, or null if
   * the change did not delete a key.
   */
  readonly #obsolete: Array<{ tenant: number, revision: number, entry: string | null }> = []

  /** The mutations that undo each change to the tenants and collections, in order. */
  readonly #undo = new Map<number, object[]>()
  /** All changes that have a tenant. */
  readonly #listed: Array<{ change: HistoryChange, tenants: number[], collection: number, text: string }> = []

  /** Applies the next change. Returns the id of its collection, and its tenant ids from the top level down. */
  apply (text: string): { change: HistoryChange, tenants: number[], collection: number } {
    const change = JSON.parse(text) as HistoryChange
    const { revision, type, tenant, collection, tags = [] } = change
    if (type === 'tenant-rename') this.#rename((change.data as { previous: string }).previous, tenant!, revision)
    if (type === 'tenant-create') this.#createTenant(tenant!, revision)
    if (type === 'collection-create') this.#createCollection(tenant!, collection!, revision)
    if (type === 'collection-update') this.#updateCollection(change, text)

    const tenants = tenant === undefined ? [] : pathOf(tenant).map((name) => this.#tenant(name).id)
    const collectionId = collection === undefined ? 0 : this.#collection(tenant!, collection).id
    if (change.key !== undefined) this.#setEntry(tenants.at(-1)!, collectionId, change, text)
    else if (type === 'put' || type.endsWith('-create')) this.created.add(revision)
    if (tenant !== undefined) {
      this.rows.tenant_changes.set(hex(tenants.at(-1)!, revision), text)
      this.#listed.push({ change, tenants, collection: collectionId, text })
    }
    for (const tag of type === 'tenant-rename' ? [...tags, ''] : tags) this.rows.tags.set(Buffer.from(`${tag}\0`).toString('hex') + hex(revision), '')

    const isEvent = type === 'put' && change.key === undefined
    if (tenant !== undefined && (['delete', 'collection-delete', 'collection-update'].includes(type) || isEvent)) {
      const entry = change.key === undefined ? null : entryKey(tenants.at(-1)!, collectionId, change.key)
      this.#obsolete.push({ tenant: tenants.at(-1)!, revision, entry })
    }
    if (type === 'collection-delete') {
      const row = this.#collection(tenant!, collection!)
      this.#undo.set(revision, [undoOfDeletion(row)])
      this.#deleteCollection(row)
    }
    if (type === 'tenant-delete') this.#deleteTenant(tenant!, revision)
    return { change, tenants, collection: collectionId }
  }

  /**
   * Removes the rows that the database removes when the history before `firstRevision` is trimmed. Call this after the
   * last change.
   */
  trim (firstRevision: number): void {
    this.#indexHistory(firstRevision)
    for (const [name, tenant] of this.#tenants) {
      for (const { tenant: id, revision, entry } of this.#obsolete) {
        if (id !== tenant.id || revision >= firstRevision) continue
        this.rows.tenant_changes.delete(hex(tenant.id, revision))
        if (entry !== null && this.rows.entries.get(entry)?.startsWith(`deleted ${revision} `) === true) this.rows.entries.delete(entry)
        this.#setTenant(name, { ...tenant, trimmedRevision: revision })
      }
    }
  }

  /** Computes the rows of the indexes of the history. */
  #indexHistory (firstRevision: number): void {
    const { history } = this.rows
    for (const { change: { revision, type, key }, tenants, collection, text } of this.#listed) {
      const tenant = tenants.at(-1)!
      const versions = `76${hex(tenant, collection)}${Buffer.from(key ?? '').toString('hex')}`
      if (revision >= firstRevision) {
        // A row of a tenant list has the changes of 32 revisions.
        for (const id of tenants) {
          const list = `74${hex(id, revision - revision % 32)}`
          const offset = (revision % 32).toString(16).padStart(2, '0')
          history.set(list, (history.get(list) ?? '') + offset + hex(tenant, collection))
        }
        if (type !== 'put' || key !== undefined) history.set(versions + hex(revision), '')
        const undo = this.#undo.get(revision)
        if (undo !== undefined) history.set(`63${hex(revision)}`, JSON.stringify(undo))
        continue
      }
      // The last trimmed value of a key stays as the version with revision 0.
      if (type === 'put' && key !== undefined) history.set(versions + hex(0), `${revision} ${text}`)
      if (type === 'delete') history.delete(versions + hex(0))
      if (type === 'collection-delete') this.#drop('history', `76${hex(tenant, collection)}`)
      if (type === 'tenant-delete') this.#drop('history', `76${hex(tenant)}`)
    }
  }

  #updateCollection ({ revision, tenant, collection, data }: HistoryChange, text: string): void {
    const before = this.#collection(tenant!, collection!)
    const { shared = before.shared, pattern, schema } = data as { shared?: boolean, pattern?: string, schema?: unknown }
    const schemas = (before.schemas ?? []).filter((each) => each.pattern !== pattern)
    if (pattern !== undefined && schema !== null) {
      schemas.push({ pattern, revision, text: text.slice(text.indexOf(',"schema":') + ',"schema":'.length, -2) })
    }
    const { shared: _, schemas: __, ...fixed } = before
    const row = { ...fixed, shared: shared || undefined, schemas: schemas.length === 0 ? undefined : schemas }
    this.#undo.set(revision, [undoOfDeletion(before)])
    for (const [name, each] of this.#collections) if (each === before) this.#collections.set(name, row)
    this.rows.catalog.set(collectionKind + hex(row.tenant, row.id), JSON.stringify(row))
  }

  #createTenant (name: string, revision: number): void {
    const parent = name.includes('/') ? this.#tenant(name.slice(0, name.lastIndexOf('/'))).id : 0
    if (this.#tenants.has(name)) throw new Error(`change ${revision} creates the existing tenant ${name}`)
    this.#undo.set(revision, [{ kind: 'tenant', id: revision, row: null }])
    this.#setTenant(name, { id: revision, parent, segment: name.slice(name.lastIndexOf('/') + 1), revision, trimmedRevision: 0 })
  }

  #rename (previous: string, name: string, revision: number): void {
    const tenant = this.#tenant(previous)
    this.#undo.set(revision, [{ kind: 'tenant', id: tenant.id, row: tenant }])
    for (const [other, held] of [...this.#tenants]) {
      if (other !== previous && !other.startsWith(`${previous}/`)) continue
      this.#tenants.delete(other)
      this.#tenants.set(name + other.slice(previous.length), held)
    }
    this.#setTenant(name, { ...tenant, segment: name.slice(name.lastIndexOf('/') + 1), revision })
  }

  #setTenant (name: string, tenant: Tenant): void {
    this.#tenants.set(name, tenant)
    const { id, parent, segment, revision, trimmedRevision } = tenant
    this.rows.catalog.set(tenantKind + hex(id), JSON.stringify({ id, parent, segment, revision, trimmedRevision }))
  }

  #deleteTenant (name: string, revision: number): void {
    const { id } = this.#tenant(name)
    const collections = [...this.#collections.values()].filter(({ tenant }) => tenant === id)
      .sort((a, b) => a.name < b.name ? 1 : -1)
    this.#undo.set(revision, [{ kind: 'tenant', id, row: this.#tenant(name) }, ...collections.map(undoOfDeletion)])
    for (const other of this.#tenants.keys()) {
      if (other.startsWith(`${name}/`)) throw new Error(`tenant ${name} was deleted before its descendant ${other}`)
    }
    for (const collection of [...this.#collections.values()]) {
      if (collection.tenant === id) this.#deleteCollection(collection)
    }
    this.#drop('tenant_changes', hex(id))
    this.rows.catalog.delete(tenantKind + hex(id))
    this.#tenants.delete(name)
  }

  #createCollection (tenant: string, name: string, revision: number): void {
    const row: Collection = { id: revision, tenant: this.#tenant(tenant).id, name, revision }
    const place = `${row.tenant} ${name}`
    this.#undo.set(revision, [{ kind: 'collection', tenant: row.tenant, name, row: null }])
    if (this.#collections.has(place)) throw new Error(`change ${revision} creates the existing collection ${name}`)
    this.#collections.set(place, row)
    this.rows.catalog.set(collectionKind + hex(row.tenant, row.id), JSON.stringify(row))
  }

  /** Also removes the creation of the collection and the changes of its keys from the tenant feed. */
  #deleteCollection ({ id, tenant, name }: Collection): void {
    for (const value of this.#drop('entries', hex(tenant, id))) {
      this.rows.tenant_changes.delete(hex(tenant, Number(value.split(' ')[1])))
    }
    this.rows.tenant_changes.delete(hex(tenant, id))
    this.rows.catalog.delete(collectionKind + hex(tenant, id))
    this.#collections.delete(`${tenant} ${name}`)
  }

  /** The newest change of a key replaces the previous one in `entries` and in the tenant feed. */
  #setEntry (tenant: number, collection: number, change: HistoryChange, text: string): void {
    const { revision, timestamp, type } = change
    const key = entryKey(tenant, collection, change.key!)
    const before = this.rows.entries.get(key)
    if (before !== undefined) this.rows.tenant_changes.delete(hex(tenant, Number(before.split(' ')[1])))
    if (type === 'delete' && before?.startsWith('live') !== true) throw new Error(`change ${revision} deletes a key without a value`)
    if (before?.startsWith('live') !== true) this.created.add(revision)
    const data = type === 'delete' ? '' : dataOf(text)
    const state = type === 'delete' ? 'deleted' : 'live'
    this.rows.entries.set(key, `${state} ${revision} ${Date.parse(timestamp)} ${data}`)
  }

  /** Removes all rows with this key prefix and returns their values. */
  #drop (family: DerivedFamily, prefix: string): string[] {
    const values: string[] = []
    for (const [key, value] of this.rows[family]) {
      if (!key.startsWith(prefix)) continue
      values.push(value)
      this.rows[family].delete(key)
    }
    return values
  }

  #tenant (name: string): Tenant {
    const tenant = this.#tenants.get(name)
    if (tenant === undefined) throw new Error(`the history uses tenant ${name} before creating it`)
    return tenant
  }

  #collection (tenant: string, name: string): Collection {
    const collection = this.#collections.get(`${this.#tenant(tenant).id} ${name}`)
    if (collection === undefined) throw new Error(`the history uses collection ${name} before creating it`)
    return collection
  }
}

function undoOfDeletion (row: Collection): object {
  return { kind: 'collection', tenant: row.tenant, name: row.name, row }
}

function entryKey (tenant: number, collection: number, key: string): string {
  return hex(tenant, collection) + Buffer.from(key).toString('hex')
}

/** Returns the names of a tenant and its ancestors, from the top level down. */
function pathOf (name: string): string[] {
  const parts = name.split('/')
  return parts.map((_, at) => parts.slice(0, at + 1).join('/'))
}

/** Returns the JSON text of the field `data`. Quotes in names are escaped, so names cannot contain the search text. */
function dataOf (text: string): string {
  const at = text.indexOf(',"data":')
  return at === -1 ? 'null' : text.slice(at + ',"data":'.length, -1)
}

/** Returns the numbers in the hexadecimal format of keys: 64 bits each, big-endian. */
export function hex (...numbers: number[]): string {
  return numbers.map((number) => number.toString(16).padStart(16, '0')).join('')
}
