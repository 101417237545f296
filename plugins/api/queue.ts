import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../lib/schema-type.ts'
import { problems } from '../http/route-schemas.ts'

/** Limit for the writes in a response. */
const shownMax = 100

export const queueSchema = Type.Object({
  writes: Type.Integer({ description: 'Number of writes in the queue.' }),
  bytes: Type.Integer({ description: 'Size of the queue in bytes.' }),
  waitsFor: Type.Union([Type.String(), Type.Null()], { description: 'Reason why the first write cannot be forwarded, or null.' }),
  first: Type.Array(Type.Object({
    receipt: Type.String({ description: 'Receipt of the write. Pass the receipt to `GET /receipts/{id}` to get the outcome.' }),
    acceptedAt: Type.String({ format: 'date-time', description: 'Time at which this node accepted the write.' }),
    deadline: Type.String({ format: 'date-time', description: 'The write is rejected if no leader accepts it before this time.' }),
    requestId: Type.String({ description: '`X-Request-Id` of the write.' }),
  }), { description: `The first ${shownMax} writes, in queue order.` }),
}, {
  examples: [{
    writes: 1,
    bytes: 212,
    waitsFor: 'no leader',
    first: [{
      receipt: 'AnKwm3BBkNpm_kuU0eQAAAGaw9OCzgAAAZrECnHOAAAAAAAAAAkKqqQ4',
      acceptedAt: '2026-11-23T21:45:10.057Z',
      deadline: '2026-11-24T21:45:10.057Z',
      requestId: '5d0c8a1f24b7-3',
    }],
  }],
})

async function queueRoute (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  app.get('/queue', {
    config: { role: 'admin' },
    schema: {
      operationId: 'getQueue',
      summary: 'Get the write queue',
      description: 'Returns the writes that this node accepted with `ack=queue` and has not forwarded to the leader yet.',
      tags: ['receipts'],
      response: { 200: queueSchema, ...problems },
    },
  }, async () => {
    const { items, bytes, waitsFor } = app.queue
    return {
      writes: items.length,
      bytes,
      waitsFor,
      first: items.slice(0, shownMax).map(({ acceptedAt, after, origin, draft }) => ({
        receipt: app.raft.receipts.textOf({ ...draft.receipt, after }, draft),
        acceptedAt: new Date(acceptedAt).toISOString(),
        deadline: new Date(draft.receipt.deadline).toISOString(),
        requestId: origin.requestId,
      })),
    }
  })
}

export default fp(queueRoute, { name: 'api/queue', fastify: '5.x', encapsulate: true, dependencies: ['queue', 'raft'] })
