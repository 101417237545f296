import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../lib/schema-type.ts'
import { allChanges } from '../../../storage/read/history.ts'
import { assertReadableAt } from '../../../storage/read/past-catalog.ts'
import { keyHistory } from '../../../storage/read/past-values.ts'
import { placesNamed } from '../../../storage/read/place-history.ts'
import { planRevert, type RevertTarget } from '../../../storage/plan/revert.ts'
import type { Change } from '../../../storage/rows/change.ts'
import type { CollectionRow } from '../../../storage/rows/catalog.ts'
import { validateReference } from '../../../model/names.ts'
import { jsonArray, jsonBytesWith } from '../../../model/json/raw-json.ts'
import { Problem } from '../../../model/problem.ts'
import { checkFault, checkKey } from '../../http/checks.ts'
import { keyLimits, referenceLimits } from '../../http/limits.ts'
import { checkLimit } from '../../http/pages.ts'
import {
  change, exampleChange, keyParams, messageHeader, newMessage, problems, revision, tenantParams,
} from '../../http/route-schemas.ts'
import { sendJson } from '../../http/send-json.ts'
import { runPlan } from '../run-plan.ts'
import { pastQuery, pastRevisionOf } from '../past-revision.ts'
import { plannedChange, planNotes, rejectIdempotencyKey, sendPlan } from '../planned-write.ts'
import { isSubmission, plannedStaging, submission, submitted } from '../submission.ts'
import { deletesLeftover } from './leftovers.ts'
import { historyQuery, nextBefore, tenantHistoryRoute } from './tenant-history.ts'
import { undoRoute } from './undo.ts'

export const history = Type.Object({
  changes: Type.Array(change),
  next: nextBefore,
}, { examples: [{ changes: [exampleChange], next: null }] })

const revertBody = Type.Object({
  revision: Type.Optional({ ...pastQuery.revision, description: 'Revision to revert to.' }),
  at: Type.Optional({ ...pastQuery.at, description: 'Time to revert to: a date and time with a time zone (ISO 8601). Do not combine it with `revision`.' }),
  collection: Type.Optional(Type.String({ description: 'Reverts only this collection.', limits: referenceLimits })),
  key: Type.Optional(Type.String({ description: 'Reverts only this key. Requires `collection`.', limits: keyLimits })),
  descendants: Type.Optional(Type.Boolean({ description: 'Also reverts the child tenants. Defaults to `true`. Cannot be `true` with `collection`.' })),
  dryRun: Type.Optional(Type.Boolean({ description: 'Returns the changes without making them. Fails if validation hooks or quotas would reject them.' })),
  plan: Type.Optional(Type.String({ description: 'The `plan` of an earlier response. If the revert would now make other changes, it fails with the code `PLAN_OUTDATED`.', examples: ['k3VZ0d8rT1mQ5yXw'] })),
  message: Type.Optional(newMessage),
  ...submission,
}, {
  additionalProperties: false,
  examples: [{ revision: 1, dryRun: true }],
  limits: () => ({ oneOf: [{ required: ['revision'] }, { required: ['at'] }], dependentRequired: { key: ['collection'] } }),
})

export const reverted = Type.Object({
  from: Type.Integer({ minimum: 0, description: 'The revision whose data was restored.' }),
  previous: Type.Integer({ minimum: 0, description: 'The revision before the revert.' }),
  revision,
  plan: Type.String({ description: 'Identifies the changes. To make exactly these changes after a dry run, send it with the revert.' }),
  ...planNotes,
  staging: plannedStaging,
  changes: Type.Array(Type.Object(plannedChange), { description: 'The changes of the revert, in order.' }),
}, { examples: [{ from: 1042, previous: 1049, revision: 1050, plan: 'k3VZ0d8rT1mQ5yXw', notes: [], changes: [{ type: 'put', tenant: 'acme', collection: 'settings', key: 'checkout', before: 5, data: 3 }] }] })

/** Routes for the history of a tenant or a key, for reverting data to an earlier revision, and for undoing a write. */
async function historyRoutes (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, config } = app

  tenantHistoryRoute(instance)
  undoRoute(instance)

  app.get('/tenants/:tenant/collections/:collection/keys/:key/history', {
    config: { role: 'read', tenant: 'path', takesTurn: true },
    schema: {
      operationId: 'getKeyHistory',
      summary: 'Get the history of a key',
      description: 'Returns the changes of a key, newest first. Also works for deleted keys, and for keys in a deleted collection. If old changes were removed from the history, the last change is the value that the key had when the history begins.',
      tags: ['keys'],
      params: keyParams,
      querystring: Type.Object(historyQuery, { additionalProperties: false }),
      response: { 200: history, ...problems },
    },
  }, async (request, reply) => {
    const { tenant, collection, key } = request.params
    const { limit, before = Number.MAX_SAFE_INTEGER } = request.query
    checkLimit(limit, config.pageChangesMax)
    checkKey(key, config.keyBytesMax, 'key')
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    if (database.indexedSince === null) throw new Problem('NOT_READY', { reason: 'the indexes of the history are being built after an upgrade' })
    const row = await findCollection(tenant, collection)
    const access = app.access.of(request)
    access.assert('read', tenant)
    const changes: Change[] = []
    let bytes = 0
    let next: number | null = null
    for await (const change of historyOf(row, key, before)) {
      if (!access.seesChange(change)) continue
      if (changes.length === limit || bytes >= config.pageBytesMax) {
        next = changes.at(-1)!.revision
        break
      }
      changes.push(change)
      bytes += change.bytes
    }
    if (changes.length === 0 && request.query.before === undefined) throw new Problem('KEY_NOT_FOUND', { tenant, collection, key })
    return sendJson(reply, jsonBytesWith({}, { changes: jsonArray(changes.map(({ text }) => text)), next: `${next}` }))
  })

  /** Includes the history of the deleted collections that this one restores. */
  async function * historyOf (row: CollectionRow, key: string, before: number): AsyncGenerator<Change> {
    for (const ids of [{ tenant: row.tenant, collection: row.id }, ...row.continues ?? []]) {
      yield * keyHistory(database.store, ids, key, before)
    }
  }

  async function findCollection (tenant: string, collection: string): Promise<CollectionRow> {
    const places = placesNamed(database, tenant, collection)
    const newest = await places.next().finally(() => places.return(undefined))
    if (newest.done !== true) return newest.value.collection!
    if (database.catalog.tenant(tenant) === null) throw new Problem('TENANT_NOT_FOUND', { tenant })
    throw new Problem('COLLECTION_NOT_FOUND', { tenant, collection })
  }

  app.post('/tenants/:tenant/revert', {
    config: { role: 'any', takesTurn: true },
    schema: {
      operationId: 'revertTenant',
      summary: 'Revert data',
      description: 'Sets a tenant, a collection or a key back to its state at an earlier revision or time, in one atomic write. Deleted tenants and collections are created again. Child tenants, collections and keys that were created since are deleted. Renamed tenants keep their names, and existing collections keep their schemas. The values are not checked against schemas. Keys with a lease and inherited values are not reverted; see `notes`. Requires the roles `read` and `write` on the tenant. Send `dryRun` to see the changes first.',
      tags: ['tenants'],
      params: tenantParams(),
      headers: Type.Object(messageHeader),
      body: revertBody,
      response: { 200: reverted, 202: submitted, ...problems },
    },
  }, async (request, reply) => {
    const { tenant } = request.params
    const access = app.access.of(request)
    const role = request.body.propose === true ? 'propose' : 'write'
    access.assert(role, tenant)
    const { collection, key, descendants = collection === undefined } = request.body
    if (request.body.revision === undefined && request.body.at === undefined) throw new Problem('INVALID_FIELD', { field: '/revision', reason: 'is required, unless the request has `at`' })
    if (key !== undefined && collection === undefined) throw new Problem('INVALID_FIELD', { field: '/collection', reason: 'is required for a key' })
    if (descendants && collection !== undefined) throw new Problem('INVALID_FIELD', { field: '/descendants', reason: 'cannot be combined with collection' })
    rejectIdempotencyKey(request, 'a repeated revert changes nothing')
    access.assert('read', tenant)
    // The error must not reveal the name of the tenant.
    const assertVisible: RevertTarget['assertVisible'] = (found) => {
      if (!access.seesTenant(found)) access.assert('read', undefined)
    }
    // Checks the whole request before any data is read.
    checkFault(validateReference(tenant), 'tenant')
    if (collection !== undefined) checkFault(validateReference(collection), '/collection')
    if (key !== undefined) checkKey(key, config.keyBytesMax, '/key')
    return sendPlan(reply, await runPlan(request, reply, async () => {
      const from = (await pastRevisionOf(database, request.body, tenant))!
      const target = { tenant, descendants, collection, key, assertVisible }
      const { changes, notes, tenant: id, ...conditions } = await planRevert(database, target, from)
      // The history limit of a child does not concern the data of its parent.
      assertReadableAt(database, from, { ...allChanges, tenant: id, descendants })
      return {
        // A rollout cannot change its own rings, and a proposal can get default stages.
        changes: isSubmission(request.body) ? changes.filter((change) => !deletesLeftover(database, change)) : changes,
        revision: database.revision,
        write: { ...conditions, skipsSchemas: true },
        defaultMessage: `Revert to revision ${from}`,
        subject: { from },
        details: notes,
      }
    }))
  })
}

export default fp(historyRoutes, { name: 'api/history', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'fairness', 'writes', 'seams'] })
