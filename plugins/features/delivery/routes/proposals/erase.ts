import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../../../lib/schema-type.ts'
import { Problem } from '../../../../../model/problem.ts'
import { rejectConditions } from '../../../../http/checks.ts'
import { problems } from '../../../../http/route-schemas.ts'
import { idParams } from './schemas.ts'

/** The route that removes a secret from a proposal or a rollout. */
export function eraseRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()

  app.delete('/proposals/:id', {
    config: { role: 'admin' },
    // This path belongs to another route, which has no such method.
    onRequest: (request, reply, done) => String(request.params.id) === 'events' ? reply.callNotFound() : done(),
    schema: {
      operationId: 'eraseProposal',
      summary: 'Erase the values of a proposal',
      description: 'Replaces the values, the message, the reasons and the plan of a proposal or a rollout with `(erased)`, and removes its tags. ' +
        'Its names, people and events stay, and the audit log gets a record. The data and its history do not change. ' +
        'A retry is safe. Returns 404 if it does not exist, and 409 until it has ended. Requires cluster version 4.',
      tags: ['proposals'],
      params: idParams,
      querystring: Type.Object({}, { additionalProperties: false }),
      response: { 204: Type.Null({ description: 'The values are erased.' }), ...problems },
    },
  }, async (request, reply) => {
    rejectConditions(request)
    const { identity } = app.access.of(request)
    const { id } = request.params
    const outcome = await app.raft.propose({ kind: 'proposal-erase', id, ...identity !== null && { author: identity } })
    if (!outcome.ok) throw new Problem(outcome.code, outcome.params)
    return reply.code(204).send(null)
  })
}
