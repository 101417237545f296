import {
  validateCollectionName, validateMessage, validateReference, validateTenantName,
} from '../../model/names.ts'
import { invalidField } from '../../model/problem.ts'
import type { Compare, Operation } from '../../model/types.ts'
import { checkTag, keyFault } from '../http/checks.ts'
import { pointerOf, type Branch, type WriteRequest } from './write-request.ts'

interface NameLimits {
  keyBytesMax: number
  tagsMax: number
  tagBytesMax: number
}

/** Points to the operation or comparison that is being checked. One object serves a whole write. */
interface WriteCursor {
  readonly write: WriteRequest
  branch: Branch
  index: number
}

/**
 * Checks the syntax of all names, and the fields that belong together. Does not check that tenants
 * and collections exist: the state machine does this when it applies the write.
 *
 * @throws Problem INVALID_FIELD
 */
export function checkSyntax (write: WriteRequest, limits: NameLimits): void {
  const cursor: WriteCursor = { write, branch: 'compare', index: 0 }
  if (write.compare !== undefined) checkEach(write.compare, 'compare', checkCompare, cursor, limits)
  checkEach(write.then, 'then', checkOperation, cursor, limits)
  if (write.else !== undefined) checkEach(write.else, 'else', checkOperation, cursor, limits)
}

function checkEach<Item> (
  items: readonly Item[],
  branch: Branch,
  checkItem: (item: Item, cursor: WriteCursor, limits: NameLimits) => void,
  cursor: WriteCursor,
  limits: NameLimits
): void {
  cursor.branch = branch
  for (cursor.index = 0; cursor.index < items.length; cursor.index++) {
    checkItem(items[cursor.index]!, cursor, limits)
  }
}

function checkCompare (compare: Compare, cursor: WriteCursor, limits: NameLimits): void {
  check(cursor, 'tenant', validateReference(compare.tenant))
  check(cursor, 'collection', validateReference(compare.collection))
  check(cursor, 'key', keyFault(compare.key, limits.keyBytesMax))
}

function checkOperation (operation: Operation, cursor: WriteCursor, limits: NameLimits): void {
  checkTarget(operation, cursor)
  checkNames(operation, cursor, limits)
  const { message, ring, tenant, tags } = operation
  if (message !== undefined) check(cursor, 'message', validateMessage(message))
  if (ring && !tenant!.includes('/')) {
    reject(cursor, 'ring', 'requires a parent: name the ring like acme/canary')
  }
  checkExpiry(operation, cursor)
  if (tags !== undefined) checkTags(tags, cursor, limits)
}

function checkTarget (operation: Operation, cursor: WriteCursor): void {
  const { type, tenant, collection, key, data } = operation
  if (collection !== undefined && tenant === undefined) {
    reject(cursor, 'collection', 'requires a tenant')
  }
  if (key !== undefined && collection === undefined) {
    reject(cursor, 'key', 'requires a tenant and a collection')
  }
  if (type !== 'delete') return
  if (key === undefined) reject(cursor, 'key', 'is required, because a delete applies to one key')
  if (data !== undefined) reject(cursor, 'data', 'is not allowed in a delete')
}

/** A new tenant or collection needs a name. An existing one can also be given by its id. */
function checkNames (operation: Operation, cursor: WriteCursor, limits: NameLimits): void {
  const { type, tenant, collection, name, key } = operation
  if (tenant !== undefined) {
    const validate = type === 'tenant-create' ? validateTenantName : validateReference
    check(cursor, 'tenant', validate(tenant))
  }
  if (collection !== undefined) {
    const validate = type === 'collection-create' ? validateCollectionName : validateReference
    check(cursor, 'collection', validate(collection))
  }
  if (name !== undefined) check(cursor, 'name', validateTenantName(name))
  if (key !== undefined) check(cursor, 'key', keyFault(key, limits.keyBytesMax))
}

function checkExpiry (operation: Operation, cursor: WriteCursor): void {
  const { type, key, ttlSeconds, keepPrevious, lease } = operation
  const hasTtl = ttlSeconds !== undefined
  const hasLease = lease !== undefined
  if (keepPrevious && !hasTtl) reject(cursor, 'keepPrevious', 'requires ttlSeconds')
  if (!hasTtl && !hasLease) return
  const isPutOfKey = type === 'put' && key !== undefined
  if (!isPutOfKey) {
    reject(cursor, hasLease ? 'lease' : 'ttlSeconds', 'is allowed only in a put of a key')
  }
  if (hasTtl && hasLease) {
    const reason = 'cannot be combined with ttlSeconds: a key has either its own TTL or a lease'
    reject(cursor, 'lease', reason)
  }
}

function checkTags (tags: readonly string[], cursor: WriteCursor, limits: NameLimits): void {
  const { tagsMax, tagBytesMax } = limits
  if (tags.length > tagsMax) {
    reject(cursor, 'tags', `must have at most ${tagsMax} tags (CHANGEWELL_TAGS_MAX)`)
  }
  for (const [index, tag] of tags.entries()) {
    checkTag(tag, tagBytesMax, `${fieldOf(cursor, 'tags')}/${index}`)
  }
}

function check (cursor: WriteCursor, member: keyof Operation, fault: string | null): void {
  if (fault !== null) reject(cursor, member, fault)
}

function reject (cursor: WriteCursor, member: keyof Operation, reason: string): never {
  throw invalidField(fieldOf(cursor, member), reason)
}

/** Returns the field for errors: a JSON pointer into the body, or the name of a path parameter. */
function fieldOf ({ write, branch, index }: WriteCursor, member: keyof Operation): string {
  return write.fields?.[member] ?? `${pointerOf(write, branch, index)}/${member}`
}
