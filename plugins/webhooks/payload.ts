import type { Catalog } from '../../storage/rows/catalog.ts'
import { isSourceOf } from '../../storage/rows/sources.ts'
import type { Attribution } from '../../model/access.ts'
import { encodeCollectionUpdate } from '../../model/collection-update.ts'
import { jsonArray, jsonBytesWith } from '../../model/json/raw-json.ts'
import { isWithin } from '../../model/names.ts'
import type { Authored, Compare, Operation, Webhook } from '../../model/types.ts'

/** The part of a write that a hook validates. */
export interface HookInput {
  /** The identity of the caller. Undefined for anonymous callers. */
  author: string | undefined
  attribution?: Attribution | undefined
  compare: Compare[]
  then: Operation[]
  else: Operation[]
  /** True if the write will not be made. */
  dryRun?: true
  /** True in the dry run for a proposal or a rollout. The hook is called again for each of their writes. */
  proposed?: true
}

interface Write extends Authored {
  compare: readonly Compare[]
  then: readonly Operation[]
  else?: readonly Operation[]
}

/**
 * Returns the operations that match the tenant and the tag of a hook, and the comparisons of keys in this tenant. Null
 * if no operation matches.
 */
export function inputFor (
  hook: Pick<Webhook, 'tenant' | 'inherit' | 'tag'>, write: Write, catalog: Catalog
): HookInput | null {
  const { tenant, tag } = hook
  const inherited = hook.inherit === true ? inheritedOperations(tenant!, write, catalog) : null
  const isMatch = (operation: Operation): boolean => (
    matchesTag(tag, operation) && (matchesTenant(tenant, operation, catalog) || inherited?.has(operation) === true))
  const then = write.then.filter(isMatch)
  const otherwise = write.else?.filter(isMatch) ?? []
  if (then.length === 0 && otherwise.length === 0) return null
  const compare = write.compare.filter((item) => tenant === undefined || isWithin(nameOf(item.tenant, catalog), tenant))
  return { author: write.author, attribution: write.attribution, compare, then, else: otherwise }
}

function matchesTag (tag: string | undefined, { tags }: Operation): boolean {
  return tag === undefined || tags?.includes(tag) === true
}

function matchesTenant (hookTenant: string | undefined, { type, tenant, name }: Operation, catalog: Catalog): boolean {
  if (hookTenant === undefined) return true
  if (tenant === undefined) return false
  const tenantName = nameOf(tenant, catalog)
  if (isWithin(tenantName, hookTenant) || (name !== undefined && isWithin(name, hookTenant))) return true
  // Deleting or renaming a tenant also affects its child tenants.
  return (type === 'tenant-delete' || type === 'tenant-rename') && isWithin(hookTenant, tenantName)
}

/**
 * Returns the operations of ancestors that can change the inherited values of a tenant. An override does not exclude a
 * key, because the value reaches the tenant when the override ends (docs/decisions/0098).
 */
function inheritedOperations (hookTenant: string, write: Write, catalog: Catalog): Set<Operation> {
  const above = [...write.then, ...write.else ?? []].filter(({ tenant, collection }) => (
    tenant !== undefined && collection !== undefined && isWithin(hookTenant, nameOf(tenant, catalog))))
  const placeOf = ({ tenant, collection }: Operation): string => JSON.stringify([nameOf(tenant!, catalog), collection])
  const switched = new Set(above.filter(switchesSharing).map(placeOf))
  const isShared = (operation: Operation): boolean => (
    switched.has(placeOf(operation)) || isInherited(hookTenant, operation, catalog))
  const changesValues = (operation: Operation): boolean => (
    operation.key !== undefined || operation.type === 'collection-delete' || switchesSharing(operation))
  return new Set(above.filter((operation) => changesValues(operation) && isShared(operation)))
}

function isInherited (hookTenant: string, { tenant, collection }: Operation, catalog: Catalog): boolean {
  const writer = catalog.tenant(tenant!)
  if (writer === null) return false
  // The write can create the collection.
  const row = writer.collections.get(collection!) ?? { tenant: writer.id }
  return isSourceOf(catalog, catalog.tenantByName(hookTenant), row)
}

const sharingUpdates = [true, false].map((shared) => encodeCollectionUpdate({ shared }))

function switchesSharing ({ type, data }: Operation): boolean {
  return type === 'collection-update' && sharingUpdates.some((update) => update.equals(data!))
}

function nameOf (reference: string, catalog: Catalog): string {
  return catalog.tenant(reference)?.name ?? reference
}

/** Renders the body of a hook call as JSON. Copies the data without parsing it. */
export function renderPayload (hook: string, requestId: string, input: HookInput): Buffer {
  const { author, compare, then, else: otherwise, dryRun, proposed } = input
  const { root, actor, review } = input.attribution ?? {}
  const conditions = compare.map(({ tenant, collection, key, revision }) => ({ tenant, collection, key, revision }))
  const head = { hook, request: requestId, author, root, actor, ...review, dryRun, proposed, compare: conditions }
  return jsonBytesWith(head, { then: renderOperations(then), else: renderOperations(otherwise) })
}

function renderOperations (operations: Operation[]): Buffer {
  return jsonArray(operations.map(({ data, ...names }) => jsonBytesWith(names, { data })))
}
