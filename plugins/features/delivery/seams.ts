import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { consumedFor } from './consumers/consumed-for.ts'
import { locate } from './proposals/locate.ts'
import { Permitted } from './proposals/permitted.ts'
import { submit } from './proposals/submit.ts'
import { addAborts } from './rollouts/repair.ts'
import { socketReports } from './routes/consumers/socket-reports.ts'
import { admitToTrials, tenantOfFeed, trackConsumer } from './routes/consumers/track-consumer.ts'
import { renderSubmitted } from './routes/proposals/render.ts'

/** Connects delivery to the streams and the planned writes of the store. */
async function deliverySeams (app: FastifyInstance): Promise<void> {
  const { database, seams } = app

  seams.streams = {
    admit: admitToTrials,
    onSocket: (request) => socketReports(request, tenantOfFeed(request)?.id),
    onOpen: trackConsumer,
  }

  seams.plans = {
    async submit (request, write, submission) {
      const submitted = await submit(app, request, write, submission)
      return submitted === null ? null : renderSubmitted(submitted)
    },
    consumedFor,
    async undoRole (access, record) {
      const permitted = new Permitted(access, database.access, await locate(database, record))
      return permitted.roleFor('undo') ?? 'write'
    },
    addAborts,
  }
}

export default fp(deliverySeams, {
  name: 'delivery-seams',
  fastify: '5.x',
  dependencies: [
    'seams', 'storage', 'raft', 'auth', 'fairness', 'feed', 'writes', 'trace', 'problems',
    'fast-path', 'tls', 'cors', 'consumers', 'trials',
  ],
})
