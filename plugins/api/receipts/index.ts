import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../lib/schema-type.ts'
import type { Static } from 'typebox'
import { Problem } from '../../../model/problem.ts'
import { decodeReceipt } from '../../../model/receipt.ts'
import { redactParams } from '../../auth/callers/redaction.ts'
import { problem as problemSchema, problems } from '../../http/route-schemas.ts'
import { OutcomeLookup } from './outcome-lookup.ts'

const params = Type.Object({
  id: Type.String({
    description: 'Receipt from the response to the write.', examples: ['AnKwm3BBkNpm_kuU0eQAAAGaw9OCzgAAAZrECnHOAAAAAAAAAAkKqqQ4'],
  }),
})

const outcome = Type.Object({
  state: Type.Union([Type.Literal('pending'), Type.Literal('committed'), Type.Literal('rejected'), Type.Literal('expired')], {
    description: '`committed` and `rejected` are final. `pending`: ask again after the number of seconds in `Retry-After`. `expired`: neither this write nor a retry with the same idempotency key was applied; send the write again with the same key.',
  }),
  revision: Type.Optional(Type.Integer({ minimum: 0, description: 'Revision of the last change of a committed write.' })),
  problem: Type.Optional(problemSchema),
}, { examples: [{ state: 'committed', revision: 1043 }] })

async function receipts (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database } = app
  const lookup = new OutcomeLookup(app)

  app.get('/receipts/:id', {
    config: { role: 'any' },
    schema: {
      operationId: 'getReceipt',
      summary: 'Get the outcome of a write',
      description: 'Returns the outcome of a write. This is useful after a timeout, or if the response to the write was sent before the commit. Any node can respond. Returns 404 if this cluster did not issue the receipt.',
      tags: ['receipts'],
      params,
      response: { 200: outcome, ...problems },
    },
  }, async (request, reply): Promise<Static<typeof outcome>> => {
    const receipt = decodeReceipt(request.params.id, database.clusterId ?? '')
    const found = await lookup.find(request, receipt)
    reply.header('changewell-revision', database.revision)
    if (found === null) {
      reply.header('retry-after', 1)
      return { state: 'pending' }
    }
    if (found.state === 'committed') return found
    const { state, code, params } = found
    const problem = new Problem(code, redactParams(app.access.of(request), code, params))
    return { state, problem: JSON.parse(app.renderProblem(problem).body) as Static<typeof problemSchema> }
  })
}

export default fp(receipts, { name: 'api/receipts', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'problems', 'fairness'] })
