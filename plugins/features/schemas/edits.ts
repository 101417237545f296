import { decodeCollectionUpdate, schemasMax } from '../../../model/collection-update.ts'
import { isDecimal } from '../../../model/names.ts'
import { Problem } from '../../../model/problem.ts'
import type { Operation } from '../../../model/types.ts'
import type { Catalog, SchemaRow } from '../../../storage/rows/catalog.ts'

/** The schemas that collections have after a write, by the name of the collection and the name of its tenant. */
export type SchemaEdits = Map<string, Map<string, SchemaRow[]>>

/** The revision of a schema that the write sets. */
export const newRevision = 0

interface Edit {
  pattern: string
  row: SchemaRow | null
}

/** A write is bound several times, and must get the same rows each time. Null for a change of sharing. */
const decoded = new WeakMap<Operation, Edit | null>()

/**
 * Returns the collections whose schemas a write changes, or null if there are none.
 *
 * @throws Problem TENANT_NOT_FOUND for an unknown id, which could be a tenant that the write creates; INVALID_FIELD
 */
export function schemaEditsOf (catalog: Catalog, operations: readonly Operation[]): SchemaEdits | null {
  let edits: SchemaEdits | null = null
  for (const operation of operations) {
    const { type, tenant = '', collection = '' } = operation
    const edit = type === 'collection-update' ? editOf(operation) : null
    if (edit === null && type !== 'collection-delete') continue
    const node = catalog.tenant(tenant)
    if (edit?.row != null && node === null && isDecimal(tenant)) throw new Problem('TENANT_NOT_FOUND', { tenant })
    edits ??= new Map()
    const byTenant = edits.get(collection) ?? new Map<string, SchemaRow[]>()
    edits.set(collection, byTenant)
    const name = node?.name ?? tenant
    const before = byTenant.get(name) ?? node?.collections.get(collection)?.schemas ?? []
    const after = edit === null ? [] : before.filter(({ pattern }) => pattern !== edit.pattern)
    if (edit?.row != null) after.push(edit.row)
    if (after.length > schemasMax) {
      throw new Problem('INVALID_FIELD', { field: '/schema', reason: `does not fit: a collection can have ${schemasMax} schemas. Remove a schema` })
    }
    byTenant.set(name, after)
  }
  return edits
}

function editOf (operation: Operation): Edit | null {
  if (!decoded.has(operation)) decoded.set(operation, decode(operation.data!))
  return decoded.get(operation)!
}

function decode (data: Buffer): Edit | null {
  const update = decodeCollectionUpdate(data)
  if ('shared' in update) return null
  const { pattern, schema } = update
  return { pattern, row: schema === null ? null : { pattern, revision: newRevision, text: schema } }
}
