import type { Catalog } from '../../storage/rows/catalog.ts'
import { isSourceOf } from '../../storage/rows/sources.ts'
import type { Attribution } from '../../model/access.ts'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import { jsonArray, jsonBytesWith } from '../../model/json/raw-json.ts'
import { isWithin } from '../../model/names.ts'
import type { Authored, Compare, Operation } from '../../model/types.ts'
import type { WriteCheck } from './write-check.ts'

/** The part of a write that a check validates. */
export interface CheckInput {
  /** The identity of the caller. Undefined for anonymous callers. */
  author: string | undefined
  attribution?: Attribution | undefined
  compare: Compare[]
  then: Operation[]
  else: Operation[]
  /** True if the write will not be made. */
  dryRun?: true
  /**
   * True in the dry run for a proposal or a rollout. The check is called again for each of their
   * writes.
   */
  proposed?: true
}

interface Write extends Authored {
  compare: readonly Compare[]
  then: readonly Operation[]
  else?: readonly Operation[]
}

/**
 * Returns the operations that match the tenant and the tag of a check, and the comparisons of keys
 * in this tenant. Null if no operation matches.
 */
export function inputFor (check: WriteCheck, write: Write, catalog: Catalog): CheckInput | null {
  const { tenant, tag } = check
  const inherited = check.inherit === true ? inheritedOperations(tenant!, write, catalog) : null
  const isMatch = (operation: Operation): boolean => (
    matchesTag(tag, operation) &&
    (matchesTenant(tenant, operation, catalog) || inherited?.has(operation) === true))
  const then = write.then.filter(isMatch)
  const otherwise = write.else?.filter(isMatch) ?? []
  if (then.length === 0 && otherwise.length === 0) return null
  const compare = write.compare.filter((item) => (
    tenant === undefined || isWithin(nameOf(item.tenant, catalog), tenant)))
  const { author, attribution } = write
  const input = { author, attribution, compare, then, else: otherwise }
  return check.plugin === undefined ? input : withTenantNames(input, catalog)
}

/** A plugin selects its tenants itself, so a write with an id would pass a rule about a name. */
function withTenantNames (input: CheckInput, catalog: Catalog): CheckInput {
  const named = <Item extends { tenant?: string }>(item: Item): Item => (
    item.tenant === undefined ? item : { ...item, tenant: nameOf(item.tenant, catalog) })
  return {
    ...input,
    compare: input.compare.map(named),
    then: input.then.map(named),
    else: input.else.map(named),
  }
}

function matchesTag (tag: string | undefined, { tags }: Operation): boolean {
  return tag === undefined || tags?.includes(tag) === true
}

function matchesTenant (
  checkTenant: string | undefined, { type, tenant, name }: Operation, catalog: Catalog
): boolean {
  if (checkTenant === undefined) return true
  if (tenant === undefined) return false
  const tenantName = nameOf(tenant, catalog)
  if (isWithin(tenantName, checkTenant)) return true
  if (name !== undefined && isWithin(name, checkTenant)) return true
  // Deleting or renaming a tenant also affects its child tenants.
  return (type === 'tenant-delete' || type === 'tenant-rename') && isWithin(checkTenant, tenantName)
}

/**
 * Returns the operations of ancestors that can change the inherited values of a tenant. An override
 * does not exclude a key, because the value reaches the tenant when the override ends
 * (docs/decisions/0098).
 */
function inheritedOperations (checkTenant: string, write: Write, catalog: Catalog): Set<Operation> {
  const above = [...write.then, ...write.else ?? []].filter(({ tenant, collection }) => (
    tenant !== undefined && collection !== undefined &&
    isWithin(checkTenant, nameOf(tenant, catalog))))
  const placeOf = ({ tenant, collection }: Operation): string => (
    JSON.stringify([nameOf(tenant!, catalog), collection]))
  const switched = new Set(above.filter(switchesSharing).map(placeOf))
  const isShared = (operation: Operation): boolean => (
    switched.has(placeOf(operation)) || isInherited(checkTenant, operation, catalog))
  const changesValues = (operation: Operation): boolean => (
    operation.key !== undefined || operation.type === 'collection-delete' ||
    switchesSharing(operation))
  return new Set(above.filter((operation) => changesValues(operation) && isShared(operation)))
}

function isInherited (
  checkTenant: string, { tenant, collection }: Operation, catalog: Catalog
): boolean {
  const writer = catalog.tenant(tenant!)
  if (writer === null) return false
  // The write can create the collection.
  const row = writer.collections.get(collection!) ?? { tenant: writer.id }
  return isSourceOf(catalog, catalog.tenantByName(checkTenant), row)
}

const sharingUpdates = [true, false].map((shared) => encodeCollectionUpdate({ shared }))

function switchesSharing ({ type, data }: Operation): boolean {
  return type === 'collection-update' && sharingUpdates.some((update) => update.equals(data!))
}

function nameOf (reference: string, catalog: Catalog): string {
  return catalog.tenant(reference)?.name ?? reference
}

/** Renders the input of a check as JSON. Copies the data without parsing it. */
export function renderPayload (hook: string, requestId: string, input: CheckInput): Buffer {
  const { author, compare, then, else: otherwise, dryRun, proposed } = input
  const { root, actor, review } = input.attribution ?? {}
  const conditions = compare.map(({ tenant, collection, key, revision }) => (
    { tenant, collection, key, revision }))
  const head = {
    hook, request: requestId, author, root, actor, ...review, dryRun, proposed, compare: conditions,
  }
  return jsonBytesWith(head, { then: renderOperations(then), else: renderOperations(otherwise) })
}

function renderOperations (operations: Operation[]): Buffer {
  return jsonArray(operations.map(({ data, ...names }) => jsonBytesWith(names, { data })))
}
