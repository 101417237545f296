/* The effective values before a write, now, and after its planned undo. */
import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import { Slices } from '../../lib/pacing/slices.ts'
import { idsOf, type CollectionRow, type TenantNode, type TenantRow } from '../rows/catalog.ts'
import { isSourceOf } from '../rows/sources.ts'
import { readPastValue } from '../read/past-values.ts'
import type { ReadableDatabase } from '../read/readable-database.ts'
import { bytesMax } from './planned-changes.ts'
import type { Undo } from './undo.ts'
import type { WholeWrite } from './whole-write.ts'

export type State = 'past' | 'now' | 'after'

/** The collection with one name in one tenant. */
export interface Layer {
  tenant: TenantNode
  past: CollectionRow | undefined
  now: CollectionRow | undefined
  /** Undefined if the collection does not exist after the undo. */
  after: Pick<CollectionRow, 'tenant' | 'shared'> | undefined
  /** The values that the undo writes. Null stands for a deletion. */
  written: Map<string, Buffer | null>
}

interface EffectiveValue {
  from: string
  data: Buffer
}

export class UndoStates {
  /** Counts the reads from the store. */
  reads = 0
  /** The layers that the undo changes, by the id of their tenant and their name. */
  readonly changed = new Map<number, Map<string, Layer>>()
  readonly #database: Pick<ReadableDatabase, 'store'>
  readonly #write: WholeWrite
  readonly #undo: Undo
  readonly #slices = new Slices()

  constructor (database: Pick<ReadableDatabase, 'store'>, write: WholeWrite, undo: Undo) {
    this.#database = database
    this.#write = write
    this.#undo = undo
    for (const { type, tenant: name, collection, key, data } of undo.changes) {
      if (collection === undefined) continue
      const tenant = this.tenantNamed(name!)
      const layer = this.#layerOf(tenant, collection)
      this.changed.set(tenant.id, (this.changed.get(tenant.id) ?? new Map<string, Layer>()).set(collection, layer))
      if (key !== undefined) layer.written.set(key, data ?? null)
      else if (type !== 'collection-update') layer.after = type === 'collection-create' ? { tenant: tenant.id } : undefined
      else {
        const update = decodeCollectionUpdate(data!)
        if ('shared' in update) layer.after = { tenant: tenant.id, ...update.shared && { shared: true } }
      }
    }
  }

  /** Finds the tenant of a change of the undo. */
  tenantNamed (name: string): TenantNode {
    return this.#undo.now.tenantByName(name) ?? this.#undo.catalog.tenantByName(name)!
  }

  /** Returns the layers of a tenant and its ancestors, nearest first. */
  lineOf ({ path }: TenantNode, collection: string): Layer[] {
    return path.map((id) => this.#layerOf(this.#undo.catalog.tenantById(id)!, collection)).reverse()
  }

  #layerOf (tenant: TenantNode, name: string): Layer {
    const changed = this.changed.get(tenant.id)?.get(name)
    if (changed !== undefined) return changed
    const [past, now] = [this.#undo.past, this.#undo.now].map((at) => at.tenantById(tenant.id)?.collections.get(name))
    return { tenant, past, now, after: now, written: new Map() }
  }

  /**
   * Returns the value that a reader gets. A tenant that does not exist in this state counts as an empty one.
   *
   * @param reader the first tenant of the line, or null for a new child of it
   * @param onRead called with each layer whose stored value has decided the result, and the revision of this value
   */
  async valueOf (
    state: State, reader: TenantRow | null, line: Layer[], key: string,
    onRead?: (layer: Layer, revision: number | undefined) => void
  ): Promise<EffectiveValue | null> {
    if (this.#slices.isOver) await this.#slices.next()
    const revision = state === 'past' ? this.#write.previous : this.#undo.current
    for (const layer of line) {
      const source = layer[state]
      if (source === undefined || !isSourceOf(this.#undo.catalog, reader, source)) continue
      const row = state === 'past' ? layer.past : layer.now
      let data = state === 'after' ? layer.written.get(key) : undefined
      if (data === undefined && row !== undefined) {
        this.reads++
        const value = await readPastValue(this.#database.store, idsOf(row), key, revision)
        onRead?.(layer, value?.revision)
        // The stages of a rollout are part of the write that ends it.
        data = value?.lease !== undefined && value.lease === this.#write.stageLease ? undefined : value?.data
      }
      if (data != null) return { from: layer.tenant.name, data }
    }
    return null
  }

  /** Adds to each deletion of an override the value that applies again, up to the size of the largest undo. */
  async addInherited (): Promise<void> {
    const { changes } = this.#undo
    const deleted = new Set(changes.filter(({ type }) => type === 'tenant-delete').map(({ tenant }) => tenant))
    let bytes = changes.reduce((sum, { data, before }) => sum + (data?.length ?? 0) + (before?.length ?? 0), 0)
    for (const change of changes) {
      if (change.type !== 'delete' || deleted.has(change.tenant)) continue
      const tenant = this.tenantNamed(change.tenant!)
      const inherited = await this.valueOf('after', tenant, this.lineOf(tenant, change.collection!), change.key!)
      if (inherited === null) continue
      bytes += inherited.data.length
      change.inherited = bytes > bytesMax ? { from: inherited.from } : inherited
    }
  }
}
