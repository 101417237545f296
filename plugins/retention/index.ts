import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { repeat } from '../../lib/periodic.ts'
import { Housekeeping } from './housekeeping.ts'

const intervalMs = 1000

/** Runs `Housekeeping` in the background. */
async function retention (app: FastifyInstance): Promise<void> {
  const { database, raft } = app
  const housekeeping = new Housekeeping({
    database, clock: raft.clock, isLeader: () => raft.isLeader, propose: (draft) => raft.propose(draft),
  })
  app.addHook('onClose', repeat(intervalMs, (signal) => housekeeping.run(signal), {
    onError: (err) => app.log.warn({ err }, 'cleanup of expired data failed, retrying'),
  }))
}

export default fp(retention, { name: 'retention', fastify: '5.x', dependencies: ['storage', 'raft'] })
