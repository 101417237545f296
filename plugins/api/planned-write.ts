import type { FastifyReply, FastifyRequest } from 'fastify'
import { notesMax, planNoteTypes } from '../../model/plan-note.ts'
import { Type } from '../../lib/schema-type.ts'
import { jsonBytesWith } from '../../model/json/raw-json.ts'
import { changeType, data } from '../http/route-schemas.ts'
import { checkFault } from '../http/checks.ts'
import { sendJson } from '../http/send-json.ts'
import type { PlanResult } from './run-plan.ts'
import { acceptSubmission } from './submission.ts'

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
  inheritedFrom: Type.Optional(Type.String({ description: 'Name of the tenant that shares the value in `inherited`.' })),
  inherited: Type.Optional(Type.Any({ description: 'The sealed value that a new key overrides.' })),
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

/** @throws Problem INVALID_FIELD with the advice if the request has an idempotency key */
export function rejectIdempotencyKey ({ headers }: FastifyRequest, advice: string): void {
  if (headers['idempotency-key'] !== undefined) checkFault(`is not supported: ${advice}`, 'idempotency-key')
}

/** Sends the result of `runPlan`. */
export function sendPlan (reply: FastifyReply, { fields, changes, submitted }: PlanResult): FastifyReply {
  if (submitted?.id !== undefined) return reply.send(acceptSubmission(reply, submitted))
  const staged = submitted && { staging: submitted.staging, skippedChecks: submitted.skippedChecks }
  return sendJson(reply, jsonBytesWith({ ...fields, ...staged }, { changes }))
}
