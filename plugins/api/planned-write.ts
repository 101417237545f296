import { createHash } from 'node:crypto'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { notesMax, planNoteTypes } from '../../model/plan-note.ts'
import { Problem } from '../../model/problem.ts'
import { Type } from '../../lib/schema-type.ts'
import { Slices } from '../../lib/slices.ts'
import type { Operation } from '../../model/types.ts'
import type { PlannedOperation } from '../../storage/plan/planned-changes.ts'
import { changeType, data } from '../http/route-schemas.ts'
import type { WriteRequest } from '../writes/index.ts'

/* Reverts, undos and promotions are planned writes: the node computes their changes, and a dry run shows them. */

/** The fields of a change in the response. */
export const plannedChange = {
  type: changeType,
  tenant: Type.String({ description: 'Name of the tenant.' }),
  collection: Type.Optional(Type.String({ description: 'Name of the collection.' })),
  key: Type.Optional(Type.String({ description: 'Name of the key.' })),
  before: Type.Optional(Type.Any({ description: 'The value before the change. Absent if the key did not exist.' })),
  ttlSeconds: Type.Optional(Type.Integer({ description: 'Only in a revert or an undo: the restored value expires after this TTL.' })),
  keepPrevious: Type.Optional(Type.Boolean({ description: 'Only in a revert or an undo: the permanent value of the key returns after the TTL.' })),
  lease: Type.Optional(Type.String({ description: 'Only in an undo: the lease of the restored value.' })),
  data: Type.Optional(data),
}

export const skippedChecks = Type.Optional(Type.Array(Type.String(), {
  description: 'The checks that a dry run has left out, because the caller lacks the role `write`, such as `validation hooks`. Absent if it has made all checks.',
}))

/** The fields of `PlanNotes` in the response. */
export const planNotes = {
  notes: Type.Array(Type.Object({
    type: Type.Enum([...planNoteTypes], {
      description: '`kept`: an undo does not delete this tenant or collection, which the write has created. ' +
        '`leased-key-kept`: a revert leaves this key as it is, because it has a lease. ' +
        '`leased-key-not-restored`: the earlier value had a lease, and is not restored. ' +
        '`leased-key-deleted`: a key with a lease is deleted, which can end a lock or an election. ' +
        '`permanent-value-replaced`: the restored value ends, and the current permanent value does not return. ' +
        '`schema-removed`: a revert deletes this schema with its collection. ' +
        '`inherited-differs`: the tenant inherits another value than at the revision. ' +
        '`inherited-unknown`: the inherited values are too many to compare, or their history is trimmed.',
    }),
    tenant: plannedChange.tenant,
    collection: plannedChange.collection,
    key: plannedChange.key,
    pattern: Type.Optional(Type.String({ description: 'Key pattern of the schema.' })),
  }), { description: `Effects and limits that \`changes\` does not show. Lists the first ${notesMax} notes of each type.` }),
  notesTruncated: Type.Optional(Type.Boolean({ description: 'True if `notes` is incomplete.' })),
}

export interface Plan {
  /** Hash of the changes, the current values, and the revisions of deleted tenants and collections. */
  id: string
  /** The changes as a JSON array. */
  text: Buffer
}

export async function renderPlan (changes: PlannedOperation[]): Promise<Plan> {
  const slices = new Slices()
  const hash = createHash('sha256')
  const parts: Buffer[] = []
  const add = (part: Buffer): void => {
    hash.update(part)
    parts.push(part)
  }
  add(Buffer.from('['))
  for (const [at, change] of changes.entries()) {
    const { type, tenant, collection, key, name, before, inherited, data: value } = change
    const expiry = { ttlSeconds: change.ttlSeconds, keepPrevious: change.keepPrevious, lease: change.lease }
    if (slices.isOver) await slices.next()
    const inheritedFrom = inherited?.from
    const names = JSON.stringify({ type, tenant, collection, key, name, ...expiry, inheritedFrom })
    add(Buffer.concat([
      Buffer.from(`${at === 0 ? '' : ','}${names.slice(0, -1)}`),
      ...(inherited === undefined ? [] : [Buffer.from(',"inherited":'), inherited.data]),
      ...(before === undefined ? [] : [Buffer.from(',"before":'), before]),
      ...(value === undefined ? [] : [Buffer.from(',"data":'), value]),
      Buffer.from('}'),
    ]))
  }
  add(Buffer.from(']'))
  const deleted = changes.map(({ newest }) => newest ?? '').join()
  return { id: hash.update(deleted).digest('base64url').slice(0, 16), text: Buffer.concat(parts) }
}

/** Returns a response with the fields, and with the changes of the plan as its last member. */
export function renderWithChanges (fields: object, { text }: Plan): Buffer {
  return Buffer.concat([Buffer.from(`${JSON.stringify(fields).slice(0, -1)},"changes":`), text, Buffer.from('}')])
}

/** Returns the operations of the write, each with the additional fields. */
export function operationsOf (changes: PlannedOperation[], fields: Partial<Operation>): Operation[] {
  return changes.map(({ before, inherited, newest, ...operation }) => Object.assign(operation, fields))
}

/** Returns the message of the request, or the default. The header `Changewell-Message` is added to the write later. */
export function messageOf (
  { headers }: FastifyRequest, message: string | undefined, fallback?: string
): Pick<Operation, 'message'> {
  const text = message ?? (headers['changewell-message'] === undefined ? fallback : undefined)
  return text === undefined ? {} : { message: text }
}

interface Revisions {
  previous: number
  revision: number
}

/**
 * Makes a planned write, and returns the revisions before and after it. Drops the write if its client has left: the
 * client may have given up long ago, and would not learn which changes were made.
 */
export async function writePlan (
  request: FastifyRequest, reply: FastifyReply, write: WriteRequest
): Promise<Revisions> {
  const refusal = (): Problem | null => (
    request.socket.destroyed ? new Problem('BAD_REQUEST', { reason: 'the client has closed the connection' }) : null)
  return await request.server.write(request, reply, { ...write, refusal }, ({ written, revision }) => (
    { previous: written[0]!.revision - 1, revision })) as Revisions
}

/** Attempts of a write whose data is changed at the same time by other clients. */
const attemptsMax = 5
/** Errors of a write after such a change. */
const conflicts = [
  'PRECONDITION_FAILED', 'TENANT_NOT_FOUND', 'TENANT_EXISTS', 'COLLECTION_NOT_FOUND', 'COLLECTION_EXISTS',
  'TENANT_NOT_EMPTY', 'COLLECTION_NOT_EMPTY', 'TENANT_RENAMED', 'LEASE_NOT_FOUND', 'PLAN_OUTDATED', 'PROPOSAL_CHANGED',
]

/** Returns true if another client has changed the data since the write was planned, and a new plan can succeed. */
export function shouldPlanAgain (error: unknown, attempt: number): boolean {
  return error instanceof Problem && conflicts.includes(error.code) && attempt < attemptsMax
}
