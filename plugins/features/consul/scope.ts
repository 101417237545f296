import { hash } from 'node:crypto'
import { splitFlatPath } from '../../../model/flat-path.ts'
import type { ReadableDatabase } from '../../../storage/read/readable-database.ts'
import { sourcesOf } from '../../../storage/read/inheritance.ts'
import type { CollectionRow } from '../../../storage/rows/catalog.ts'
import { headOf, type Change } from '../../../storage/rows/change.ts'
import { isSourceOf } from '../../../storage/rows/sources.ts'
import { keyPrefixIn, selects, type Selection } from './paths.ts'
import { findTenant } from './tenant.ts'

/** The collections that can contain the selected keys of a tenant, at one revision. */
export class Scope {
  readonly selection: Selection
  readonly revision: number
  readonly tenant: number
  /** The ids of the tenant and its ancestors. */
  readonly lineage: readonly number[]
  /** The revision since which the tenant has its name. */
  readonly named: number
  /** Deletions and changes of sharing up to this revision may have left no trace, because the history is trimmed. */
  readonly trimmed: number
  /** The collections of each name, nearest first. */
  readonly sources = new Map<string, CollectionRow[]>()
  /** By id. */
  readonly collections = new Map<number, CollectionRow>()
  /** Returns true if the tenant gets values from a collection of its lineage. */
  readonly isSource: (row: CollectionRow) => boolean

  /** @throws Problem CONSUL_TENANT_MISSING */
  constructor ({ catalog, revision }: ReadableDatabase, tenantName: string, selection: Selection) {
    const tenant = findTenant(catalog, tenantName)
    const tenants = tenant.path.map((id) => catalog.tenantById(id)!)
    this.selection = selection
    this.revision = revision
    this.tenant = tenant.id
    this.lineage = tenant.path
    this.isSource = (row) => isSourceOf(catalog, tenant, row)
    this.named = Math.max(...tenants.map((one) => one.revision))
    this.trimmed = Math.max(...tenants.map((one) => one.trimmedRevision))
    const names = selection.isPrefix && !selection.path.includes('/')
      ? new Set(tenants.flatMap(({ collections }) => [...collections.keys()]))
      : [splitFlatPath(selection.path).collection]
    for (const name of names) {
      if (keyPrefixIn(selection, name) === null) continue
      const collections = sourcesOf(catalog, tenant, name).map(({ collection }) => collection)
      this.sources.set(name, collections)
      for (const collection of collections) this.collections.set(collection.id, collection)
    }
  }

  /** Identifies the selected keys at all revisions. */
  get id (): string {
    const { isPrefix, separator, path } = this.selection
    // A cache keeps the id, and a path can be as long as a request line.
    return hash('sha256', `${this.tenant} ${isPrefix} ${Boolean(separator)} ${path}`, 'base64')
  }

  /** Returns true if the change can alter the selected keys or this scope. */
  concerns (change: Change): boolean {
    const { type, tenants, collection, key } = change.scope
    if (key !== null) {
      const name = this.collections.get(collection)?.name
      return name !== undefined && selects(this.selection, name, key)
    }
    if (type === 'put' || !this.lineage.includes(tenants.at(-1)!)) return false
    return collection === 0 || keyPrefixIn(this.selection, collectionOf(change)) !== null
  }
}

/** All waiting requests examine the same change. */
const collectionNames = new WeakMap<Change, string>()

function collectionOf (change: Change): string {
  return collectionNames.get(change) ?? collectionNames.set(change, headOf(change.text).collection!).get(change)!
}
