import { Type } from '../../../lib/schema-type.ts'
import type { Static } from 'typebox'
import { invalidField } from '../../../model/problem.ts'
import { type RawJson, timestampText, writtenText } from '../../../model/json/raw-json.ts'
import type { Operation } from '../../../model/types.ts'
import { batchLimits, changeLimits, keyLimits, referenceLimits, type Limits } from '../../http/limits.ts'
import { data, newExpiry, newMessage, newTags, written } from '../../http/route-schemas.ts'
import type { SuccessfulOutcome, WriteRequest } from '../../writes/index.ts'

export const newChange = {
  // The schema sets no default for `type`, because the validator would also add `type` to batches. A batch must not
  // have members other than `changes`.
  type: Type.Optional(Type.Union([Type.Literal('put'), Type.Literal('delete')], { description: 'Kind of change. The default is `put`.' })),
  tenant: Type.Optional(Type.String({ description: 'Name or id of the tenant.', limits: referenceLimits })),
  collection: Type.Optional(Type.String({ description: 'Name of the collection.', limits: referenceLimits })),
  key: Type.Optional(Type.String({ description: 'Name of the key. A `put` without a key adds an event to the feed and stores no value.', limits: keyLimits })),
  tags: Type.Optional(newTags),
  message: Type.Optional(newMessage),
  ...newExpiry,
  data: Type.Optional(data),
}

const single = Type.Object(newChange, { additionalProperties: false, limits: changeLimits })

const changeOrBatch = {
  ...newChange,
  changes: Type.Optional(Type.Array(single, { minItems: 1, description: 'Batch of changes that commits atomically. Do not combine `changes` with other members.', limits: batchLimits })),
}

const bodyLimits: Limits = (config) => ({
  ...changeLimits(config), dependentSchemas: { changes: { maxProperties: 1 } },
})

/** The JSON body of `POST /changes`. */
export const body = Type.Object(changeOrBatch, {
  additionalProperties: false,
  limits: bodyLimits,
  examples: [{ tenant: 'acme', collection: 'settings', key: 'example', tags: ['release'], data: { currency: 'EUR', retries: 3 } }],
})

/** One line of an upload. The fields `ifRevision` and `idempotencyKey` replace request headers. */
export const line = Type.Object({
  ...changeOrBatch,
  ifRevision: Type.Optional(Type.Union([
    // In the Raft log, MAX_SAFE_INTEGER means "any revision".
    Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER - 1 }), Type.Literal('*'),
  ])),
  idempotencyKey: Type.Optional(Type.String()),
}, { additionalProperties: false })

export const reply = Type.Object({
  revision: Type.Optional(written.properties.revision),
  timestamp: Type.Optional(written.properties.timestamp),
  changes: Type.Optional(Type.Array(written, { description: 'Revision and timestamp of each change in a batch, in the order of the request.' })),
}, { description: 'Committed. A batch returns `changes`.', examples: [{ revision: 1043, timestamp: '2026-11-23T21:45:10.057Z' }] })

const exampleOutcomes = `\
{"revision":1043,"timestamp":"2026-11-23T21:45:10.057Z"}
{"type":"/documentation/errors#KEY_NOT_FOUND","title":"Key not found","status":404,"code":"KEY_NOT_FOUND", ... }
`

/** The response to an upload. */
export const outcomes = {
  description: 'Outcome of each line of an upload: the response to a single write, or a problem.',
  content: { 'application/x-ndjson': { schema: Type.String(), example: exampleOutcomes } },
}

/**
 * Converts a body or a line to a write.
 *
 * @throws Problem INVALID_FIELD
 */
export function toWrite (content: Static<typeof line>, batchChangesMax: number): WriteRequest {
  const { changes, ifRevision, idempotencyKey } = content
  if (changes === undefined) {
    const write: WriteRequest = { then: [operationOf(content)], idempotencyKey }
    return ifRevision === undefined ? write : { ...write, ...conditionOf(content, ifRevision) }
  }
  if (Object.keys(content).length > (idempotencyKey === undefined ? 1 : 2)) {
    throw invalidField('/changes', 'cannot be combined with other fields: the body is either one change or a batch')
  }
  if (changes.length > batchChangesMax) {
    throw invalidField('/changes', `must have at most ${batchChangesMax} changes (CHANGEWELL_BATCH_CHANGES_MAX)`)
  }
  return { then: changes.map(operationOf), at: (_, place) => `/changes/${place}`, idempotencyKey }
}

/** Returns the JSON text for the schema `reply`. */
export function toReply ({ written: changes }: SuccessfulOutcome, isBatch: boolean): string {
  if (!isBatch) return writtenText(changes[0]!)
  // All changes of a write have the same timestamp.
  const end = `,"timestamp":"${timestampText(changes[0]!.timestamp)}"}`
  return `{"changes":[{"revision":${changes.map(({ revision }) => revision).join(`${end},{"revision":`)}${end}]}`
}

/** Copies the members one by one, because spreading an object takes several times as long. */
export function operationOf (change: Static<typeof single>): Operation {
  const { type = 'put', tenant, collection, key, tags, message, ttlSeconds, keepPrevious, lease, data: value } = change
  const data = (value as RawJson | undefined)?.bytes
  // An object needs less memory if it has all its members from the start.
  const isComplete = tenant !== undefined && collection !== undefined && key !== undefined && data !== undefined
  const operation: Operation = isComplete ? { type, tenant, collection, key, data } : { type }
  if (tenant !== undefined) operation.tenant = tenant
  if (collection !== undefined) operation.collection = collection
  if (key !== undefined) operation.key = key
  if (tags !== undefined) operation.tags = tags
  if (message !== undefined) operation.message = message
  if (ttlSeconds !== undefined) operation.ttlSeconds = ttlSeconds
  if (keepPrevious === true) operation.keepPrevious = true
  if (lease !== undefined) operation.lease = lease
  if (data !== undefined) operation.data = data
  return operation
}

function conditionOf (
  { tenant, collection, key }: Static<typeof single>, revision: number | '*'
): Pick<WriteRequest, 'compare' | 'at' | 'fields'> {
  if (tenant === undefined || collection === undefined || key === undefined) {
    throw invalidField('/ifRevision', 'requires a tenant, a collection and a key')
  }
  return {
    compare: [{ tenant, collection, key, revision: revision === '*' ? 'exists' : revision }],
    at: (branch) => branch === 'compare' ? '/ifRevision' : '',
    fields: { tenant: '/tenant', collection: '/collection', key: '/key' },
  }
}
