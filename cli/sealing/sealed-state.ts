import { seesAllOf } from '../../model/lineage.ts'
import { parentOf } from '../../model/names.ts'
import { isSealed } from '../../model/sealed/format.ts'
import { RejectedError, nullIfRefused, type StreamCall } from '../api/call.ts'
import type { Change } from '../api/change.ts'
import { inheriting } from '../api/inheritance.ts'
import type { Item } from '../api/item.ts'
import { readSubtree, type SubtreeName } from '../api/subtree.ts'

type Moment = 'before' | 'after'

/** Values are JSON texts. A plain value is the empty text, and a deleted one is null. */
interface Layer {
  shared: Partial<Record<Moment, boolean>>
  before: Map<string, string>
  written: Map<string, string | null>
  /** The keys that are sealed before or after the write. */
  sealedKeys: Set<string>
}

export interface Arrival {
  /** The tenant that has the value. */
  tenant: string
  collection: string
  key: string
  json: string
}

/** Knows which tenant gets which sealed value, before and after a write. */
export class SealedState {
  readonly #tenants = new Map<string, Map<string, Layer>>()
  readonly #rings = new Set<string>()

  /** Reads the own and the inherited values of a place. Omits those that the caller cannot read. */
  async read (send: StreamCall, place: SubtreeName): Promise<void> {
    if (place.collection === undefined) await this.readTenants(send, place)
    if (place.collection !== undefined || place.tenant.includes('/')) await this.#readEffective(send, place)
  }

  /** Reads the own values of a tenant and its descendants. */
  async readTenants (send: StreamCall, { tenant, collection }: SubtreeName): Promise<void> {
    try {
      for await (const item of readSubtree(send, { tenant })) {
        if (item.collection === undefined || item.collection === (collection ?? item.collection)) this.#add(item)
      }
    } catch (error) {
      nullIfRefused(error)
    }
  }

  write ({ type, tenant, collection, key, data, ring, shared }: Change): void {
    if (type === 'tenant-create') this.#add({ tenant, ...ring && { ring } })
    if (type === 'tenant-delete') this.#tenants.delete(tenant)
    if (collection === undefined) return
    const layer = this.#layer(tenant, collection)
    if (shared !== undefined) layer.shared.after = shared
    if (key === undefined) return
    layer.written.set(key, data === undefined ? null : textOf(data))
    if (data !== undefined && isSealed(data)) layer.sealedKeys.add(key)
  }

  /** Returns the effective value of a key. `json` is empty for a plain value. */
  find (reader: string, collection: string, key: string, moment: Moment): { tenant: string, json: string } | null {
    for (let tenant = reader; tenant !== ''; tenant = parentOf(tenant)) {
      const layer = this.#tenants.get(tenant)?.get(collection)
      if (layer === undefined) continue
      const isShared = layer.shared[moment] ?? layer.shared.before ?? false
      if (!isShared && !seesAllOf(reader, tenant, (name) => this.#rings.has(name))) continue
      const json = moment === 'after' && layer.written.has(key) ? layer.written.get(key) : layer.before.get(key)
      if (json != null) return { tenant, json }
    }
    return null
  }

  /** Yields each tenant that gets sealed values which it has not had before the write. */
  * arrivals (): Generator<[reader: string, values: Arrival[]]> {
    for (const reader of this.#tenants.keys()) {
      const values: Arrival[] = []
      for (let tenant = reader; tenant !== ''; tenant = parentOf(tenant)) {
        for (const [collection, { sealedKeys }] of this.#tenants.get(tenant) ?? []) {
          for (const key of sealedKeys) {
            const after = this.find(reader, collection, key, 'after')
            if (after?.tenant !== tenant || after.json === '') continue
            if (after.json !== this.find(reader, collection, key, 'before')?.json) values.push({ ...after, collection, key })
          }
        }
      }
      if (values.length > 0) yield [reader, values]
    }
  }

  /** A tenant that the write creates inherits from its nearest existing ancestor. */
  async #readEffective (send: StreamCall, place: SubtreeName): Promise<void> {
    try {
      let top: string | undefined
      for await (const item of readSubtree(inheriting(send), place)) {
        top ??= item.tenant
        if (item.tenant !== top) break
        this.#add(item)
      }
    } catch (error) {
      const isNew = error instanceof RejectedError && error.code === 'TENANT_NOT_FOUND' && place.tenant.includes('/')
      if (isNew) await this.#readEffective(send, { ...place, tenant: parentOf(place.tenant) })
      else nullIfRefused(error)
    }
  }

  #add ({ tenant, ring, collection, value, updates = [] }: Omit<Item, 'place'>): void {
    if (ring) this.#rings.add(tenant)
    if (!this.#tenants.has(tenant)) this.#tenants.set(tenant, new Map())
    if (collection === undefined) return
    const layer = this.#layer(value?.from ?? tenant, collection)
    if (value?.from !== undefined || updates.some((update) => 'shared' in update && update.shared)) layer.shared.before = true
    if (value === undefined) return
    layer.before.set(value.key, textOf(value.data))
    if (isSealed(value.data)) layer.sealedKeys.add(value.key)
  }

  #layer (tenant: string, collection: string): Layer {
    const layers = this.#tenants.get(tenant) ?? new Map<string, Layer>()
    const layer = layers.get(collection) ?? { shared: {}, before: new Map(), written: new Map(), sealedKeys: new Set() }
    this.#tenants.set(tenant, layers.set(collection, layer))
    return layer
  }
}

function textOf (data: Buffer): string {
  return isSealed(data) ? data.toString() : ''
}
