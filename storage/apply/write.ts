import { encodeChange, type Scope, type StoredChange } from '../rows/change.ts'
import {
  isAsExpected, rowOf, updatedCollection, type Catalog, type CollectionRow, type TenantNode,
} from '../rows/catalog.ts'
import { previousBytesOf } from '../rows/expiry.ts'
import { leftoverMarkerKey } from '../rows/leftovers.ts'
import { nearestValue, sourcesOf } from '../rows/sources.ts'
import { valueRevision, headerBytes } from '../rows/value.ts'
import {
  catalogRevisionKey, collectionRange, collectionRowKey, tenantChangeKey, tenantRange, tenantRowKey,
} from '../rows/keys.ts'
import { decodeCollectionUpdate, schemaBytesMax, schemasMax } from '../../model/collection-update.ts'
import { previousBytesMax, previousBytesPerWriteMax } from '../../model/expiry.ts'
import { tenantBytesMax } from '../../model/names.ts'
import { Problem, type OperationPlace } from '../../model/problem.ts'
import { refusalOf, type GuardReach } from '../../model/protection.ts'
import { addToIndex, expiryAfter, removeFromIndex } from './expiry-index.ts'
import { GuardCheck } from './guard-check.ts'
import { renameGuards } from './guard-names.ts'
import { assertQuotas } from './quotas.ts'
import type { Workspace } from './workspace.ts'
import type { CachedKey } from '../engine/row-cache.ts'
import { jsonBytes, timestampText } from '../../model/json/raw-json.ts'
import type { Authored, Compare, Expiry, Operation, WriteCommand, OperationResult } from '../../model/types.ts'
import { noUsage } from '../rows/usage.ts'

/** Number of rows that the deleted collections of one write remove from the tenant feeds at once. */
const feedRowsMax = 1000

/** Gets the protections and freezes that a write reaches, and returns the reason to refuse it. Null skips the check. */
export type GuardRule = ((reach: GuardReach) => Problem | null) | null

export interface WriteResult {
  branch: 'then' | 'else'
  written: OperationResult[]
}

/**
 * Executes a write against the tentative state. The result depends only on the state and the command, which contains
 * the timestamp and all random values.
 *
 * This function checks all preconditions again, because the state may have changed since the command was proposed. It
 * does not validate names, because Unicode normalization depends on the Node.js version, and all nodes must produce the
 * same result.
 *
 * @throws Problem if the write is rejected
 * @throws MissingRows if rows must be loaded first
 */
export function executeWrite (workspace: Workspace, command: WriteCommand, rule: GuardRule = refusalOf): WriteResult {
  const { catalog, guards } = workspace
  assertTokenIsValid(workspace, command)
  const renamed = command.expectedTenantNames?.find(({ id, name }) => (catalog.tenant(id)?.name ?? null) !== name)
  if (renamed !== undefined) throw new Problem('TENANT_RENAMED', { tenant: renamed.id })
  if (command.expectedCollections?.every((expected) => isAsExpected(catalog, expected)) === false) {
    throw new Problem('PLAN_OUTDATED', { revision: workspace.position.revision })
  }
  const failed = command.compare.findIndex((compare) => !holds(workspace, compare))
  if (failed !== -1 && command.else === undefined) {
    throw withPlace(comparisonProblem(workspace, command.compare[failed]!), 'compare', failed)
  }
  const branch = failed === -1 ? 'then' : 'else'
  const operations = failed === -1 ? command.then : command.else ?? []
  const start = workspace.savepoint()
  const timestamp = timestampText(workspace.position.timestamp)
  const overriding = firstOverrides(catalog, operations)
  const writer = new Writer(workspace, timestamp, command, endOf(workspace, operations) + (overriding?.size ?? 0))
  const isFree = guards === null || rule === null || isRepair(command)
  const check = isFree ? null : new GuardCheck(workspace, guards, command.isBlind === true)
  let place = 0
  try {
    for (; place < operations.length; place++) {
      if (overriding?.has(place) === true) writer.createCollectionFor(operations[place]!)
      check?.inspect(operations[place]!)
      writer.execute(operations[place]!)
    }
  } catch (error) {
    throw error instanceof Problem ? withPlace(error, branch, place) : error
  }
  const refusal = check && rule!(check.reach)
  if (refusal !== null) throw refusal
  assertQuotas(workspace, start)
  return { branch, written: writer.written }
}

/** The parts of a bulk write have only the attribution. */
function isRepair ({ repair, attribution }: WriteCommand): boolean {
  return repair !== undefined || attribution?.review?.emergency !== undefined
}

/** A write can wait for a long time after its node has checked the token: in a queue, for a hook, or for a leader. */
function assertTokenIsValid ({ access }: Workspace, { author, attribution, timestamp }: WriteCommand): void {
  if (attribution?.tokenId === undefined) return
  const problem = access.endProblem(author!, attribution.tokenId, timestamp)
  if (problem !== null) throw problem
}

/**
 * Returns the places of the puts that must create their collection, because the tenant only inherits it
 * (docs/decisions/0098). Returns null if there are none.
 */
function firstOverrides (catalog: Catalog, operations: readonly Operation[]): Set<number> | null {
  let places: Set<number> | null = null
  let created: Set<string> | null = null
  for (let place = 0; place < operations.length; place++) {
    const { type, tenant = '', collection = '', key } = operations[place]!
    if (type !== 'collection-create' && (type !== 'put' || key === undefined)) continue
    const node = catalog.tenant(tenant)
    if (node === null || node.collections.has(collection) || sourcesOf(catalog, node, collection).length === 0) continue
    const name = `${node.id} ${collection}`
    created ??= new Set()
    if (type === 'put' && !created.has(name)) (places ??= new Set()).add(place)
    created.add(name)
  }
  return places
}

/** Returns the revision that the last change of a write will have. Returns 0 before cluster version 2. */
function endOf ({ catalog, position, clusterVersion }: Workspace, operations: readonly Operation[]): number {
  if (clusterVersion < 2) return 0
  let end = position.revision
  for (const { type, tenant, recursive } of operations) {
    // Without `recursive`, earlier operations have deleted the descendants. Version 2 counts them twice.
    const hasDescendants = type === 'tenant-delete' && (recursive === true || clusterVersion < 3)
    const deleted = hasDescendants ? catalog.tenant(tenant ?? '') : null
    end += deleted === null ? 1 : [...catalog.tenants(deleted)].length
  }
  return end
}

function withPlace (problem: Problem, branch: OperationPlace['branch'], place: number): Problem {
  problem.at = { branch, place }
  return problem
}

/** A missing tenant or collection takes precedence over a failed precondition (RFC 9110, section 13.2.1). */
function comparisonProblem (workspace: Workspace, failed: Compare): Problem {
  const { collection, key } = failed
  const tenant = workspace.catalog.tenant(failed.tenant)
  if (tenant === null) return new Problem('TENANT_NOT_FOUND', { tenant: failed.tenant })
  if (sourcesOf(workspace.catalog, tenant, collection).length === 0) {
    return new Problem('COLLECTION_NOT_FOUND', { tenant: tenant.name, collection })
  }
  return new Problem('PRECONDITION_FAILED', { tenant: tenant.name, collection, key, revision: revisionOf(workspace, failed) })
}

function holds (workspace: Workspace, compare: Compare): boolean {
  const revision = revisionOf(workspace, compare)
  return compare.revision === 'exists' ? revision > 0 : revision === compare.revision
}

/**
 * Returns 0 if the key, its collection or its tenant does not exist. Only a comparison with a particular revision sees
 * an inherited value: the revision identifies the tenant that has the value.
 */
function revisionOf (workspace: Workspace, { tenant, collection, key, revision: wanted }: Compare): number {
  const node = workspace.catalog.tenant(tenant)
  if (node === null) return 0
  const seesInherited = wanted !== 0 && wanted !== 'exists'
  const nearest = nearestValue(sourcesOf(workspace.catalog, node, collection), (source) => {
    if (source.tenant !== node && !seesInherited) return null
    const row = { tenant: source.tenant.id, collection: source.collection.id, key }
    const { revision, dataBytes } = workspace.keyState(row)
    return dataBytes > 0 ? revision : null
  })
  return nearest?.value ?? 0
}

/** Executes the operations of one write. */
export class Writer {
  readonly written: OperationResult[] = []
  readonly #workspace: Workspace
  readonly #timestamp: string
  readonly #caller: Authored
  readonly #end: number
  /** Total size of the previous values that the puts have kept. */
  #previousBytes = 0
  /** Number of rows that the deletions of collections have read. */
  #feedRows = 0

  constructor (workspace: Workspace, timestamp: string, caller: Authored, end: number) {
    this.#workspace = workspace
    this.#timestamp = timestamp
    this.#caller = caller
    this.#end = end
  }

  execute (operation: Operation): void {
    switch (operation.type) {
      case 'put': return operation.key === undefined ? this.#putEvent(operation) : this.#writeKey(operation)
      case 'delete': return this.#writeKey(operation)
      case 'tenant-create': return this.#createTenant(operation)
      case 'tenant-rename': return this.#renameTenant(operation)
      case 'tenant-delete': return this.#deleteTenant(operation)
      case 'collection-create': return this.#createCollection(operation)
      case 'collection-delete': return this.#deleteCollection(operation)
      case 'collection-update': return this.#updateCollection(operation)
    }
  }

  /** Creates the collection of a put. `written` keeps one result for each operation. */
  createCollectionFor (put: Operation): void {
    this.#createCollection({ ...put, type: 'collection-create' })
    this.written.pop()
  }

  /** Appends a change without a key. The change appears in the feeds, but no value is stored. */
  #putEvent (operation: Operation): void {
    const tenant = operation.tenant === undefined ? null : this.#tenant(operation)
    const hasCollection = tenant !== null && operation.collection !== undefined
    const collection = hasCollection ? this.#collection(operation, tenant) : null
    this.#append(operation, tenant, collection, true)
  }

  /** Puts or deletes a key. */
  #writeKey (operation: Operation): void {
    const { type, collection: name = '', key = '', data } = operation
    const tenant = this.#tenant(operation)
    if (type === 'delete' && !tenant.collections.has(name) && sourcesOf(this.#workspace.catalog, tenant, name).length > 0) {
      throw new Problem('KEY_NOT_FOUND', { tenant: tenant.name, collection: name, key })
    }
    const collection = this.#collection(operation, tenant)
    const row = { tenant: tenant.id, collection: collection.id, key }
    const before = this.#workspace.keyState(row)
    const isNew = before.dataBytes === 0
    if (type === 'delete' && isNew) throw new Problem('KEY_NOT_FOUND', { tenant: tenant.name, collection: collection.name, key })
    const keys = type === 'delete' ? -1 : Number(isNew)
    const expiry = type === 'delete' ? undefined : expiryAfter(this.#workspace, operation, row, this.#caller)
    const dataBytes = type === 'delete' ? 0 : (data ?? nullData).length + this.#countPrevious(key, expiry)
    if (before.expiry !== undefined) removeFromIndex(this.#workspace, row, before.expiry)
    if (expiry !== undefined) addToIndex(this.#workspace, row, expiry)
    const change = this.#append(operation, tenant, collection, isNew, keys, dataBytes - before.dataBytes, expiry)
    this.#workspace.setValue(row, before, change, dataBytes)
  }

  /** Returns the size of the previous value that a put keeps. */
  #countPrevious (key: string, expiry: Expiry | undefined): number {
    const bytes = previousBytesOf(expiry)
    this.#previousBytes += bytes
    if (bytes <= previousBytesMax && this.#previousBytes <= previousBytesPerWriteMax) return bytes
    const reason = bytes > previousBytesMax
      ? `cannot keep the value of the key ${JSON.stringify(key)}: it has ${bytes} bytes, and the limit is ${previousBytesMax}. Write a permanent value, and undo it later`
      : `can keep ${previousBytesPerWriteMax} bytes in one write. Divide the write`
    throw new Problem('INVALID_FIELD', { field: 'keepPrevious', reason })
  }

  #createTenant (operation: Operation): void {
    const name = operation.tenant ?? ''
    const { catalog } = this.#workspace
    if (catalog.tenantByName(name) !== null) throw new Problem('TENANT_EXISTS', { tenant: name })
    const { parent: parentName, segment } = splitName(name)
    const parent = parentName === '' ? null : catalog.tenantByName(parentName)
    if (parentName !== '' && parent === null) throw new Problem('TENANT_NOT_FOUND', { tenant: parentName })
    const id = this.#workspace.position.revision + 1
    const before = this.#workspace.savepoint()
    const flags = operation.ring === true && parent !== null ? { ring: operation.ring } : {}
    this.#workspace.setTenant({ id, parent: parent?.id ?? 0, segment, revision: id, trimmedRevision: 0, ...flags })
    const data = jsonBytes({ id: String(id), ...flags })
    this.#append({ type: operation.type, data, ...notesOf(operation) }, catalog.tenantById(id), null, true)
    this.#recordInverses(before)
  }

  #renameTenant (operation: Operation): void {
    const tenant = this.#tenant(operation)
    const name = operation.name ?? ''
    const previous = tenant.name
    const { parent, segment } = splitName(name)
    if (parent !== splitName(previous).parent) throw new Problem('TENANT_MOVED', { tenant: previous, name })
    const existing = this.#workspace.catalog.tenantByName(name)
    if (existing !== null && existing !== tenant) throw new Problem('TENANT_EXISTS', { tenant: name })
    this.#assertNameLengths(tenant, name)
    const before = this.#workspace.savepoint()
    this.#workspace.setTenant({ ...rowOf(tenant), segment, revision: this.#workspace.position.revision + 1 })
    const data = jsonBytes({ id: String(tenant.id), previous, ring: tenant.ring })
    this.#append({ type: operation.type, data, ...notesOf(operation) }, tenant, null, false)
    this.#recordInverses(before)
    this.written.at(-1)!.id = tenant.id
    if (this.#workspace.clusterVersion >= 5) renameGuards(this.#workspace, tenant.id, previous, name)
  }

  /** A rename also changes the names of all descendants. No name may exceed the length limit. */
  #assertNameLengths (tenant: TenantNode, name: string): void {
    const addedBytes = Buffer.byteLength(name) - Buffer.byteLength(tenant.name)
    if (addedBytes <= 0) return
    for (const { name: descendant } of this.#workspace.catalog.tenants(tenant)) {
      const bytes = Buffer.byteLength(descendant) + addedBytes
      if (bytes > tenantBytesMax) throw new Problem('TENANT_NAME_TOO_LONG', { tenant: descendant, bytes, limitBytes: tenantBytesMax })
    }
  }

  /** A recursive deletion appends a change for each tenant, children first. Range deletions remove the rows. */
  #deleteTenant (operation: Operation): void {
    const top = this.#tenant(operation)
    const { catalog } = this.#workspace
    const tenants = [...catalog.tenants(top)]
    if (operation.recursive !== true && (tenants.length > 1 || top.collections.size > 0)) {
      throw new Problem('TENANT_NOT_EMPTY', {
        tenant: top.name, tenants: tenants.length - 1, collections: top.collections.size,
      })
    }
    for (const tenant of tenants.reverse()) {
      const before = this.#workspace.savepoint()
      for (const collection of [...catalog.collections(tenant)]) this.#dropCollection(tenant, collection)
      this.#append({ type: operation.type, ...notesOf(operation) }, tenant, null, false)
      this.#workspace.deleteRange('entries', tenantRange(tenant.id))
      this.#workspace.deleteRange('tenant_changes', tenantRange(tenant.id))
      this.#workspace.delete('catalog', tenantRowKey(tenant.id))
      this.#workspace.mutate({ kind: 'tenant', id: tenant.id, row: null })
      this.#recordInverses(before)
    }
  }

  #createCollection (operation: Operation): void {
    const tenant = this.#tenant(operation)
    const name = operation.collection ?? ''
    if (tenant.collections.has(name)) throw new Problem('COLLECTION_EXISTS', { tenant: tenant.name, collection: name })
    const id = this.#workspace.position.revision + 1
    const { continues } = operation
    const row: CollectionRow = { id, tenant: tenant.id, name, revision: id }
    if (continues !== undefined) row.continues = continues
    const before = this.#workspace.savepoint()
    this.#setCollection(row)
    const data = jsonBytes({ id: String(id), ...(continues === undefined ? {} : { continues }) })
    this.#append({ type: operation.type, data, ...notesOf(operation) }, tenant, row, true)
    this.#recordInverses(before)
  }

  #updateCollection (operation: Operation): void {
    const tenant = this.#tenant(operation)
    const collection = this.#collection(operation, tenant)
    const update = decodeCollectionUpdate(operation.data!)
    if ('pattern' in update && update.schema === null) {
      const { pattern } = update
      const exists = collection.schemas?.some((schema) => schema.pattern === pattern) === true
      if (!exists) throw new Problem('SCHEMA_NOT_FOUND', { tenant: tenant.name, collection: collection.name, pattern })
    }
    const row = updatedCollection(collection, update, this.#workspace.position.revision + 1)
    assertSchemaLimits(row)
    const before = this.#workspace.savepoint()
    this.#setCollection(row)
    this.#append(operation, tenant, row, false)
    this.#recordInverses(before)
  }

  #setCollection (row: CollectionRow): void {
    this.#workspace.mutate({ kind: 'collection', tenant: row.tenant, name: row.name, row })
    this.#workspace.put('catalog', collectionRowKey(row.tenant, row.id), jsonBytes(row))
  }

  #deleteCollection (operation: Operation): void {
    const tenant = this.#tenant(operation)
    const collection = this.#collection(operation, tenant)
    if (operation.recursive !== true && this.#workspace.usage.collection(tenant.id, collection.id).keys > 0) {
      throw new Problem('COLLECTION_NOT_EMPTY', { tenant: tenant.name, collection: collection.name })
    }
    this.#removeKeysFromFeed(collection)
    const before = this.#workspace.savepoint()
    this.#append({ type: operation.type, ...notesOf(operation) }, tenant, collection, false)
    this.#workspace.delete('tenant_changes', tenantChangeKey(tenant.id, collection.revision))
    this.#workspace.deleteRange('entries', collectionRange(tenant.id, collection.id))
    this.#dropCollection(tenant, collection)
    this.#recordInverses(before)
  }

  /**
   * The changes of a collection are not contiguous in the tenant feed, so each needs a deletion. If they are many,
   * they stay as leftovers. Nodes can decide differently, because pending values have no rows.
   */
  #removeKeysFromFeed ({ tenant, id }: CollectionRow): void {
    const workspace = this.#workspace
    // An earlier release would show leftovers to its readers.
    const canLeave = workspace.clusterVersion >= 3
    const isTooMany = (): boolean => canLeave && this.#feedRows > feedRowsMax
    const limits = canLeave ? { limit: feedRowsMax + 1 } : {}
    const rows = isTooMany() ? [] : workspace.range('entries', collectionRange(tenant, id), headerBytes, limits)
    this.#feedRows += rows.length
    if (isTooMany()) return workspace.put('history', leftoverMarkerKey(tenant, id), Buffer.alloc(0))
    for (const { value } of rows) workspace.delete('tenant_changes', tenantChangeKey(tenant, valueRevision(value)))
  }

  #dropCollection (tenant: TenantNode, collection: CollectionRow): void {
    this.#workspace.mutate({ kind: 'collection', tenant: tenant.id, name: collection.name, row: null })
    this.#workspace.droppedCollections.push(collection.id)
    // The rows of deadlines stay until they are due, because only a scan of the values would find them.
    for (const leased of this.#workspace.leases.keysIn(collection.id)) removeFromIndex(this.#workspace, leased, leased)
    this.#workspace.delete('catalog', collectionRowKey(tenant.id, collection.id))
    const { keys, bytes } = this.#workspace.usage.collection(tenant.id, collection.id)
    this.#workspace.usage.add(tenant.path, collection.id, { ...noUsage, keys: -keys, bytes: -bytes })
  }

  /**
   * Stores how to undo the last change to the catalog. Reads at an earlier revision need the tenants and collections of
   * that time.
   */
  #recordInverses (before: ReturnType<Workspace['savepoint']>): void {
    this.#workspace.put('history', catalogRevisionKey(this.#workspace.position.revision), jsonBytes(this.#workspace.inversesSince(before)))
  }

  /**
   * Assigns the next revision and adds the change to the history, the tenant feed and the indexes.
   *
   * @param keys number of keys that the change adds to the collection
   * @param bytes growth of the values in the collection
   */
  #append (
    operation: Operation, tenant: TenantNode | null, collection: CollectionRow | null, created: boolean,
    keys = 0, bytes = 0, expiry?: Expiry
  ): StoredChange {
    const { position } = this.#workspace
    const revision = ++position.revision
    const tags = operation.tags === undefined ? noTags : [...new Set(operation.tags)]
    const scope: Scope = {
      type: operation.type,
      tenants: tenant?.path ?? noTenants,
      collection: collection?.id ?? 0,
      key: operation.key ?? null,
      tags,
    }
    const { author, attribution } = recordedAuthor(this.#caller)
    if (author !== undefined) scope.author = author
    if (expiry !== undefined) scope.expiry = expiry
    const change = encodeChange(scope, {
      revision,
      timestamp: this.#timestamp,
      tenant: tenant?.name,
      collection: collection?.name,
      writeEnd: revision < this.#end ? this.#end : operation.writeEnd,
      attribution,
      message: operation.message,
      promotedFrom: operation.promotedFrom,
      lease: operation.type === 'delete' ? operation.lease : undefined,
      expired: operation.expired,
      data: operation.data,
    })
    this.#workspace.addChange(change)
    const growth = { keys, bytes, historyChanges: 1, historyBytes: change.end - change.start }
    this.#workspace.usage.add(scope.tenants, scope.collection, growth)
    this.written.push({ revision, timestamp: position.timestamp, created })
    return change
  }

  #tenant ({ tenant = '' }: Operation): TenantNode {
    return this.#workspace.catalog.existingTenant(tenant)
  }

  #collection ({ collection = '' }: Operation, tenant: TenantNode): CollectionRow {
    const row = this.#workspace.catalog.collection(tenant, collection)
    if (row === null) throw new Problem('COLLECTION_NOT_FOUND', { tenant: tenant.name, collection })
    return row
  }
}

const noTags: string[] = []
const noTenants: number[] = []
const nullData = Buffer.from('null')

/** The cluster takes values back with the leases and the shares of the author of the rollout, but not in its name. */
function recordedAuthor (caller: Authored): Authored {
  const review = caller.attribution?.review
  return review?.automatic === true ? { attribution: { review } } : caller
}

function assertSchemaLimits ({ schemas = [] }: CollectionRow): void {
  const bytes = schemas.reduce((sum, { text }) => sum + Buffer.byteLength(text), 0)
  if (schemas.length <= schemasMax && bytes <= schemaBytesMax) return
  throw new Problem('INVALID_FIELD', {
    field: '/schema',
    reason: `does not fit: a collection can have ${schemasMax} schemas with ${schemaBytesMax} bytes in total. Remove or shorten a schema`,
  })
}

function notesOf ({ tags, message, promotedFrom, writeEnd }: Operation): Partial<Operation> {
  return {
    ...(promotedFrom === undefined ? {} : { promotedFrom }),
    ...(tags === undefined ? {} : { tags }),
    ...(message === undefined ? {} : { message }),
    ...(writeEnd === undefined ? {} : { writeEnd }),
  }
}

function splitName (name: string): { parent: string, segment: string } {
  const at = name.lastIndexOf('/')
  return { parent: at === -1 ? '' : name.slice(0, at), segment: name.slice(at + 1) }
}

/** Returns the values that a write probably reads, based on the current catalog. Ignores the `else` branch. */
export function neededValues (catalog: Catalog, { compare, then }: Pick<WriteCommand, 'compare' | 'then'>): CachedKey[] {
  const rows: CachedKey[] = []
  for (const item of compare) addNeeded(rows, catalog, item)
  for (const operation of then) addNeeded(rows, catalog, operation)
  return rows
}

function addNeeded (rows: CachedKey[], catalog: Catalog, { tenant, collection, key }: Partial<Compare>): void {
  if (tenant === undefined || collection === undefined || key === undefined) return
  const node = catalog.tenant(tenant)
  const row = node === null ? null : catalog.collection(node, collection)
  if (node !== null && row !== null) rows.push({ tenant: node.id, collection: row.id, key })
}
