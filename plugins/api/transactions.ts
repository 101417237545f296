import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../lib/schema-type.ts'
import { Problem } from '../../model/problem.ts'
import { batchLimits, changeLimits, keyLimits, referenceLimits } from '../http/limits.ts'
import { accepted, ackQuery, problems, writeHeaders, written } from '../http/route-schemas.ts'
import { newChange, operationOf } from './changes/body.ts'

/** Maximum revision in a condition. In the Raft log, MAX_SAFE_INTEGER means "any revision". */
const revisionMax = Number.MAX_SAFE_INTEGER - 1

const comparison = Type.Object({
  tenant: Type.String({ description: 'Name or id of the tenant.', limits: referenceLimits }),
  collection: Type.String({ description: 'Name of the collection.', limits: referenceLimits }),
  key: Type.String({ description: 'Name of the key.', limits: keyLimits }),
  revision: Type.Integer({ minimum: 0, maximum: revisionMax, description: 'Required revision of the key. 0 requires that the key does not exist.' }),
}, { additionalProperties: false })

const operation = Type.Object({
  ...newChange,
  type: Type.Optional(Type.Union([Type.Literal('put'), Type.Literal('delete')], { default: 'put', description: 'Kind of change.' })),
}, { additionalProperties: false, limits: changeLimits })

const body = Type.Object({
  compare: Type.Array(comparison, { default: [], description: 'Conditions to check.', limits: batchLimits }),
  then: Type.Array(operation, { default: [], description: 'Changes to make if every condition is true.', limits: batchLimits }),
  else: Type.Optional(Type.Array(operation, { description: 'Changes to make if any condition is false.', limits: batchLimits })),
}, {
  additionalProperties: false,
  examples: [{
    compare: [{ tenant: 'acme', collection: 'settings', key: 'example', revision: 0 }],
    then: [{ type: 'put', tenant: 'acme', collection: 'settings', key: 'example', data: { currency: 'EUR', retries: 3 } }],
  }],
})

export const result = Type.Object({
  succeeded: Type.Boolean({ description: 'True if every condition was true and `then` ran.' }),
  revision: Type.Integer({ minimum: 0, description: 'Revision of the database after the transaction.' }),
  changes: Type.Array(written, { description: 'Revision and timestamp of each change, in the order of the request.' }),
}, { examples: [{ succeeded: true, revision: 1043, changes: [{ revision: 1043, timestamp: '2026-11-23T21:45:10.057Z' }] }] })

async function transactions (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { batchChangesMax } = app.config

  app.post('/transactions', {
    config: { role: 'write', tenant: 'body' },
    schema: {
      operationId: 'runTransaction',
      summary: 'Run a transaction',
      description: 'Checks the revisions of keys, then commits one of two sets of changes atomically. Returns 200 in both cases: `succeeded` tells which set of changes was committed.',
      tags: ['transactions'],
      headers: writeHeaders,
      querystring: ackQuery,
      body,
      response: { 200: result, 202: accepted, ...problems },
    },
  }, async (request, reply) => {
    const { compare, then, else: otherwise = [] } = request.body
    for (const [name, { length }] of Object.entries({ compare, then, else: otherwise })) {
      if (length <= batchChangesMax) continue
      throw new Problem('INVALID_FIELD', { field: `/${name}`, reason: `must have at most ${batchChangesMax} items (CHANGEWELL_BATCH_CHANGES_MAX)` })
    }
    return app.write(request, reply, {
      compare,
      then: then.map(operationOf),
      else: otherwise.map(operationOf),
      at: (branch, place) => `/${branch}/${place}`,
    }, ({ branch, revision: after, written: changes }) => ({
      succeeded: branch === 'then',
      revision: after,
      changes: changes.map((change) => ({
        revision: change.revision, timestamp: new Date(change.timestamp).toISOString(),
      })),
    }))
  })
}

export default fp(transactions, { name: 'api/transactions', fastify: '5.x', encapsulate: true, dependencies: ['writes'] })
