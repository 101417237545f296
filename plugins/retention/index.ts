import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { repeat } from '../../lib/periodic.ts'
import { housekeeping } from './housekeeping.ts'

const intervalMs = 1000

/** Runs `housekeeping` in the background. */
async function retention (app: FastifyInstance): Promise<void> {
  const { database, raft } = app
  const task = housekeeping({
    database, clock: raft.clock, isLeader: () => raft.isLeader, propose: (draft) => raft.propose(draft),
  })
  app.addHook('onClose', repeat(intervalMs, task, {
    onError: (err) => app.log.warn({ err }, 'cleanup of expired data failed, retrying'),
  }))
}

export default fp(retention, { name: 'retention', fastify: '5.x', dependencies: ['storage', 'raft'] })
