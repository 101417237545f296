import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import type { Freeze, GuardReach, Protection } from '../../model/protection.ts'
import type { Expiry, Operation } from '../../model/types.ts'
import type { CachedKey } from '../engine/row-cache.ts'
import type { TenantNode } from '../rows/catalog.ts'
import { previousOf } from '../rows/expiry.ts'
import { asOfNow, type Guards } from '../rows/guards.ts'
import { isSourceOf, sourcesOf, type Source } from '../rows/sources.ts'
import type { KeyState } from '../rows/value.ts'
import { MissingRows, type Workspace } from './workspace.ts'

/** A tenant, and those of its descendants that have the same protection and freeze. */
interface Region {
  top: TenantNode
  protection: Protection | undefined
  freeze: Freeze | undefined
}

/** After this many searches for an override, the rest of a write counts as reaching its regions. */
const searchesMax = 20_000

const nullData = Buffer.from('null')

/**
 * Finds the protections and freezes under which a write changes an effective value. It is part of the state machine,
 * so no route and no race can avoid it. In doubt, a value counts as changed.
 */
export class GuardCheck {
  readonly #workspace: Workspace
  readonly #guards: Guards
  /** See `WriteCommand.isBlind`. */
  readonly #isBlind: boolean
  /** A tenant with a higher id is new in this write. */
  readonly #previous: number
  readonly #regions = new Map<TenantNode, Region[]>()
  /** See `#openRegions`. */
  readonly #open = new Map<string, Set<Region>>()
  /** The values have the current names. */
  readonly #protections = new Map<Protection, Protection>()
  readonly #freezes = new Map<Freeze, Freeze>()
  readonly #missing: CachedKey[] = []
  #canStage = true
  #searches = 0

  constructor (workspace: Workspace, guards: Guards, isBlind: boolean) {
    this.#isBlind = isBlind
    this.#workspace = workspace
    this.#guards = guards
    this.#previous = workspace.position.revision
  }

  /** @throws MissingRows with the rows of all operations, because each load executes the write again */
  get reach (): GuardReach {
    if (this.#missing.length > 0) throw new MissingRows({ cached: this.#missing })
    const [protections, freezes] = [[...this.#protections.values()], [...this.#freezes.values()]]
    return { protections, freezes, canStage: this.#canStage }
  }

  /** Call this before each operation. Ignores an operation that is about to fail. */
  inspect (operation: Operation): void {
    const { catalog } = this.#workspace
    const { type, tenant: reference = '', collection = '', key } = operation
    if (type === 'tenant-create') return this.#inspectCreation(reference)
    const tenant = catalog.tenant(reference)
    if (tenant === null || !this.#guards.concerns(catalog, tenant)) return
    if (type === 'tenant-delete' || type === 'tenant-rename') {
      for (const region of this.#regionsOf(tenant)) this.#add(region, type === 'tenant-delete')
      return
    }
    const row = tenant.collections.get(collection)
    if (row === undefined || this.#regionsOf(tenant).length === 0) return
    if (key === undefined) this.#inspectCollection(operation, { tenant, collection: row })
    else this.#inspectKey(operation, { tenant, collection: row })
  }

  #inspectCreation (name: string): void {
    const { catalog } = this.#workspace
    const parent = catalog.tenantByName(name.slice(0, Math.max(0, name.lastIndexOf('/'))))
    if (parent === null) return
    this.#add({ top: parent, protection: undefined, freeze: this.#guards.freezes.nearest(catalog, parent) })
  }

  #inspectCollection ({ type, data }: Operation, { tenant, collection: row }: Source): void {
    const { catalog, usage } = this.#workspace
    const update = type === 'collection-update' ? decodeCollectionUpdate(data!) : {}
    const switchesSharing = 'shared' in update && update.shared !== (row.shared === true)
    if ((!switchesSharing && type !== 'collection-delete') || usage.collection(row.tenant, row.id).keys === 0) return
    const regions = this.#openRegions({ tenant, collection: switchesSharing ? { ...row, shared: true } : row }, true)
    for (const region of regions) {
      const isReached = switchesSharing
        ? !isSourceOf(catalog, region.top, { tenant: row.tenant }) || hasPlainDescendant(region.top)
        : isSourceOf(catalog, region.top, row)
      if (isReached) this.#add(region)
      if (this.#has(region)) regions.delete(region)
    }
  }

  #inspectKey (operation: Operation, source: Source): void {
    const key = operation.key!
    const own = this.#stateOf(source, key)
    if (own === null || isLockOperation(operation, own) || this.#keepsValue(operation, source, own)) return
    const canStage = this.#canBeTried(operation, own)
    const regions = this.#openRegions(source, canStage)
    for (const region of regions) {
      const isKnown = canStage && this.#has(region)
      if (!isKnown && this.#reaches(source, key, region.top)) this.#add(region, canStage)
      if (isKnown || this.#searches > searchesMax) regions.delete(region)
    }
  }

  /**
   * Returns the regions that an operation on a collection can still add to the result. The caller deletes each region
   * that no further operation of this kind can change, so the work does not grow with operations times regions.
   */
  #openRegions ({ tenant, collection }: Source, canStage: boolean): Set<Region> {
    const { name, shared } = collection
    const kind = `${tenant.id} ${shared} ${canStage} ${this.#guards.exempt.has(name) ? name : ''}`
    let regions = this.#open.get(kind)
    if (regions === undefined) {
      regions = new Set(this.#regionsOf(tenant).filter(({ top, protection }) => (
        protection?.exempt.includes(name) !== true && isSourceOf(this.#workspace.catalog, top, collection))))
      this.#open.set(kind, regions)
    }
    return regions
  }

  /** A stage tries the new value, but not the deletion at the end of its TTL. A lease can end before the stages do. */
  #canBeTried ({ type, lease, ttlSeconds, keepPrevious }: Operation, own: KeyState): boolean {
    if (type === 'delete') return true
    if (lease !== undefined) return this.#workspace.leases.byId.get(lease)?.rollout !== undefined
    return ttlSeconds === undefined || keepPrevious === true || !isLasting(own)
  }

  /** Returns true if the readers of a collection have the same permanent value before and after an operation. */
  #keepsValue (operation: Operation, source: Source, own: KeyState): boolean {
    const { type, key = '', data = nullData, ttlSeconds, lease } = operation
    if (this.#isBlind || own.expiry !== undefined || ttlSeconds !== undefined || lease !== undefined) return false
    const exists = own.dataBytes > 0
    if (type === 'put' && exists) return own.dataBytes === data.length && this.#dataOf(source, key).equals(data)
    // A reader without inheritance gains or loses the key.
    if (this.#workspace.clusterVersion >= 5) return false
    return this.#equalsInherited(operation, source, exists)
  }

  /** Cluster version 4 lets a write add or delete an override that has the inherited value. */
  #equalsInherited ({ type, key = '', data = nullData }: Operation, source: Source, exists: boolean): boolean {
    // The descendants of a ring can inherit another value than the ring.
    if (source.tenant.ring === true || (type === 'delete' && !exists)) return false
    for (const above of sourcesOf(this.#workspace.catalog, source.tenant, source.collection.name).slice(1)) {
      const state = this.#stateOf(above, key)
      if (state === null) return true
      if (state.dataBytes === 0) continue
      return state.expiry === undefined && this.#dataOf(above, key).equals(exists ? this.#dataOf(source, key) : data)
    }
    return false
  }

  #reaches ({ tenant, collection }: Source, key: string, top: TenantNode): boolean {
    const { catalog } = this.#workspace
    if (!isSourceOf(catalog, top, collection)) return false
    if (top === tenant || ++this.#searches > searchesMax) return true
    const overrides = sourcesOf(catalog, top, collection.name).filter((each) => {
      if (each.tenant.path.length <= tenant.path.length) return false
      const state = this.#stateOf(each, key)
      return state === null || isLasting(state)
    })
    if (overrides.length === 0) return true
    const passesOverrides = collection.shared === true && overrides.every((each) => each.collection.shared !== true)
    return passesOverrides && hasPlainDescendant(top)
  }

  #regionsOf (tenant: TenantNode): Region[] {
    const { catalog } = this.#workspace
    const { protections, freezes } = this.#guards
    const known = this.#regions.get(tenant)
    if (known !== undefined) return known
    const regions = [tenant, ...this.#guards.holdersBelow(catalog, tenant)].flatMap((top) => {
      const region = { top, protection: protections.nearest(catalog, top), freeze: freezes.nearest(catalog, top) }
      return (region.protection ?? region.freeze) === undefined ? [] : region
    })
    this.#regions.set(tenant, regions)
    return regions
  }

  /** A new tenant has no reader that could try its values. */
  #stagesOf ({ top, protection }: Region): Protection | undefined {
    return protection?.stages.length === 0 || top.id > this.#previous ? undefined : protection
  }

  #has (region: Region): boolean {
    const protection = this.#stagesOf(region)
    const { freeze } = region
    return (protection === undefined || this.#protections.has(protection)) &&
      (freeze === undefined || this.#freezes.has(freeze))
  }

  #add (region: Region, canStage = true): void {
    const { catalog } = this.#workspace
    const protection = this.#stagesOf(region)
    const { freeze } = region
    if (protection !== undefined) this.#canStage &&= canStage
    if (this.#has(region)) return
    if (protection !== undefined) this.#protections.set(protection, asOfNow(catalog, protection))
    if (freeze !== undefined) this.#freezes.set(freeze, asOfNow(catalog, freeze))
  }

  /** Returns null for a row that is not loaded. The result of this execution is then discarded. */
  #stateOf ({ tenant, collection }: Source, key: string): KeyState | null {
    const row = { tenant: tenant.id, collection: collection.id, key }
    try {
      return this.#workspace.keyState(row)
    } catch (error) {
      if (!(error instanceof MissingRows)) throw error
      this.#missing.push(row)
      return null
    }
  }

  #dataOf ({ tenant, collection }: Source, key: string): Buffer {
    return this.#workspace.keyData({ tenant: tenant.id, collection: collection.id, key })
  }
}

/** An override that ends would uncover the value without a write. */
function isLasting ({ dataBytes, expiry }: KeyState): boolean {
  return dataBytes > 0 && (expiry === undefined || previousOf(expiry) !== undefined)
}

/** The key of a lock or an election ends with the id of its lease. */
function isLockOperation ({ type, key = '', lease, keepsExpiry }: Operation, { dataBytes, expiry }: KeyState): boolean {
  const isLock = (end: Expiry | undefined): boolean => end !== undefined && 'lease' in end && key.endsWith(`/${end.lease}`)
  if (type === 'delete' || keepsExpiry === true) return isLock(expiry)
  return lease !== undefined && isLock({ lease }) && (dataBytes === 0 || isLock(expiry))
}

/** Returns true if a descendant gets only shared collections, unlike a ring. */
function hasPlainDescendant ({ tenantCount, ringCount, ring }: TenantNode): boolean {
  // Both numbers include the tenant itself.
  return tenantCount - ringCount > (ring === true ? 0 : 1)
}
