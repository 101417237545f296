import type { Static } from 'typebox'
import { encodeCollectionUpdate, schemaBytesMax } from '../../model/collection-update.ts'
import type { RawJson } from '../../model/json/raw-json.ts'
import { patternBytesMax, validatePattern } from '../../model/key-pattern.ts'
import { Problem } from '../../model/problem.ts'
import { Type } from '../../lib/schema-type.ts'
import type { ExpectedCollection, Operation } from '../../model/types.ts'
import { expectedCollection, type Catalog } from '../../storage/rows/catalog.ts'
import { checkFault } from '../http/checks.ts'
import {
  collectionNameLimits, expiryLimits, keyLimits, referenceLimits, tenantNameLimits, type Limits,
} from '../http/limits.ts'
import { data, newExpiry, newRing } from '../http/route-schemas.ts'

/** The fields of each kind of change, besides `type` and `tenant`. */
const kinds = [
  { type: 'put', fields: ['collection', 'key', 'data', 'ifRevision', 'ttlSeconds', 'keepPrevious', 'lease'] },
  { type: 'delete', fields: ['collection', 'key', 'ifRevision'] },
  { type: 'tenant-create', fields: ['ring'] },
  { type: 'collection-create', fields: ['collection'] },
  { type: 'collection-update', fields: ['collection', 'shared'] },
  { type: 'collection-update', fields: ['collection', 'pattern', 'schema', 'ifSchemas'] },
  { type: 'collection-delete', fields: ['collection', 'ifSchemas'] },
  { type: 'tenant-delete', fields: [] },
] satisfies Array<{ type: Operation['type'], fields: string[] }>

const allFields = [...new Set(kinds.flatMap(({ fields }) => fields))]
const optionalFields = ['ifRevision', 'ifSchemas', 'ttlSeconds', 'keepPrevious', 'lease', 'ring']

/** States these rules in the OpenAPI document. */
const changeLimits: Limits = (config) => ({
  ...expiryLimits(config),
  oneOf: kinds.map(({ type, fields }: { type: string, fields: string[] }) => ({
    required: [...type === 'put' ? [] : ['type'], ...fields.filter((field) => !optionalFields.includes(field))],
    properties: {
      type: { const: type },
      ...Object.fromEntries(allFields.map((field) => [field, fields.includes(field)])),
      ...type === 'tenant-create' && { tenant: tenantNameLimits(config) },
      ...type === 'collection-create' && { collection: collectionNameLimits(config) },
    },
  })),
})

export const change = Type.Object({
  type: Type.Optional(Type.Enum([
    'put', 'delete', 'tenant-create', 'collection-create', 'collection-update', 'collection-delete', 'tenant-delete',
  ], { default: 'put', description: 'Kind of change. A `collection-update` has either `shared`, or `pattern` and `schema`.' })),
  tenant: Type.String({ description: 'Name or id of the tenant.', limits: referenceLimits }),
  collection: Type.Optional(Type.String({ description: 'Name of the collection.', limits: referenceLimits })),
  key: Type.Optional(Type.String({ description: 'Name of the key.', limits: keyLimits })),
  ...newExpiry,
  data: Type.Optional(data),
  ifRevision: Type.Optional(Type.Integer({
    // In the Raft log, MAX_SAFE_INTEGER means "any revision".
    minimum: 0, maximum: Number.MAX_SAFE_INTEGER - 1, description: 'Required revision of the key before the import. 0 requires that the key does not exist.',
  })),
  ring: newRing,
  shared: Type.Optional(Type.Boolean({ description: 'True if the descendants of the tenant inherit the collection.' })),
  pattern: Type.Optional(Type.String({
    description: 'Key pattern of the schema. `*` matches any characters.',
    limits: ((config) => ({ ...keyLimits(config), maxLength: patternBytesMax })) satisfies Limits,
  })),
  schema: Type.Optional(Type.Unsafe<unknown>({
    type: ['object', 'boolean', 'null'], description: 'The JSON Schema for the pattern. Null removes the schema.',
  })),
  ifSchemas: Type.Optional(Type.Record(Type.String(), Type.String(), {
    description: 'Required schemas of the collection before the import, by pattern. Each is JSON text without white space. ' +
      'If the collection has other schemas, the import fails with the code `PLAN_OUTDATED`.',
  })),
}, { additionalProperties: false, limits: changeLimits })

/** @throws Problem INVALID_FIELD, BODY_TOO_LARGE */
export function operationOf (
  content: Static<typeof change>, pointer: string, message: string | undefined, valueBytesMax: number
): Operation {
  const { type = 'put', ifRevision, ifSchemas, data: value, ring, shared, pattern, schema, ...names } = content
  const candidates = kinds.filter((kind) => kind.type === type)
  const fields: string[] = candidates.at(shared === undefined ? -1 : 0)!.fields
  for (const field of allFields) {
    const isAllowed = fields.includes(field)
    if (field in content === isAllowed || (isAllowed && optionalFields.includes(field))) continue
    const kind = candidates.length === 1 ? type : `${type} ${shared === undefined ? 'without' : 'with'} "shared"`
    throw new Problem('INVALID_FIELD', { field: `${pointer}/${field}`, reason: `is ${isAllowed ? 'required' : 'not allowed'} in a ${kind}` })
  }
  const bytes = type === 'collection-update' ? updateOf(content, pointer) : (value as RawJson | undefined)?.bytes
  if ((bytes?.length ?? 0) > valueBytesMax) throw new Problem('BODY_TOO_LARGE', { limitBytes: valueBytesMax }, { pointer })
  return { type, ...names, ...ring && { ring }, ...bytes && { data: bytes }, ...message !== undefined && { message } }
}

function updateOf ({ shared, pattern, schema }: Static<typeof change>, pointer: string): Buffer {
  if (shared !== undefined) return encodeCollectionUpdate({ shared })
  checkFault(validatePattern(pattern!), `${pointer}/pattern`)
  const { bytes } = schema as RawJson
  if (bytes.length > schemaBytesMax) checkFault(`must be at most ${schemaBytesMax} bytes without white space`, `${pointer}/schema`)
  const text = bytes.toString()
  if (!/^(\{|true|false|null)/.test(text)) checkFault('must be an object, a boolean or null', `${pointer}/schema`)
  return encodeCollectionUpdate({ pattern: pattern!, schema: text === 'null' ? null : text })
}

/** A condition that fails is left to the state machine, because a retry must get the outcome of its first attempt. */
export function expectationOf (content: Static<typeof change>, catalog: Catalog): ExpectedCollection {
  const { tenant, collection = '', ifSchemas = {} } = content
  const row = catalog.tenant(tenant)?.collections.get(collection)
  const schemas = row?.schemas ?? []
  const isEqual = schemas.length === Object.keys(ifSchemas).length &&
    schemas.every(({ pattern, text }) => ifSchemas[pattern] === text)
  if (row !== undefined && isEqual) return expectedCollection(tenant, row)
  return { tenant, collection, shared: false, revisions: [] }
}

/**
 * An undo cannot take back a write that both deletes and creates a tenant or a collection. A put can create one.
 *
 * @throws Problem INVALID_FIELD
 */
export function assertUndoable (operations: readonly Operation[], catalog: Catalog): void {
  const placeOf = ({ tenant, collection }: Operation): string => (
    JSON.stringify([catalog.tenant(tenant!)?.name ?? tenant, collection]))
  const deleted = new Set(operations.filter(({ type }) => type.endsWith('-delete')).map(placeOf))
  if (deleted.size === 0) return
  const at = operations.findIndex((operation) => (
    (operation.type === 'put' || operation.type.endsWith('-create')) && deleted.has(placeOf(operation))))
  if (at !== -1) checkFault('creates or writes to a tenant or collection that the import deletes. Send two imports', `/changes/${at}`)
}
