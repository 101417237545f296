import { createHash } from 'node:crypto'
import type { FastifyRequest } from 'fastify'
import { Problem } from '../../model/problem.ts'
import { Type } from '../../model/schema-type.ts'
import { Slices } from '../../model/slices.ts'
import type { Operation } from '../../model/types.ts'
import type { PlannedOperation } from '../../storage/read/revert.ts'
import { changeType, data } from '../http/schemas.ts'

/* Reverts and promotions are planned writes: the node computes their changes, and a dry run shows them. */

/** The fields of a change in the response. */
export const plannedChange = {
  type: changeType,
  tenant: Type.String({ description: 'Name of the tenant.' }),
  collection: Type.Optional(Type.String({ description: 'Name of the collection.' })),
  key: Type.Optional(Type.String({ description: 'Name of the key.' })),
  before: Type.Optional(Type.Any({ description: 'The value before the change. Absent if the key did not exist.' })),
  ttlSeconds: Type.Optional(Type.Integer({ description: 'Only in a revert: the restored value expires after this time.' })),
  data: Type.Optional(data),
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
  for (const [at, { type, tenant, collection, key, ttlSeconds, before, inherited, data: value }] of changes.entries()) {
    if (slices.isOver) await slices.next()
    const names = JSON.stringify({ type, tenant, collection, key, ttlSeconds, inheritedFrom: inherited?.from })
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

/** Attempts of a write whose data is changed at the same time by other clients. */
const attemptsMax = 5
/** Errors of a write after such a change. */
const conflicts = [
  'PRECONDITION_FAILED', 'TENANT_NOT_FOUND', 'TENANT_EXISTS', 'COLLECTION_NOT_FOUND', 'COLLECTION_EXISTS',
]

/** Returns true if another client has changed the data since the write was planned, and a new plan can succeed. */
export function shouldPlanAgain (error: unknown, attempt: number): boolean {
  return error instanceof Problem && conflicts.includes(error.code) && attempt < attemptsMax
}
