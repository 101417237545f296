import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { leaderContextOf, runInBackground } from './background.ts'
import { ProposalKeeper } from './keeper.ts'
import { proposalMetrics } from './metrics.ts'

/** Ends the proposals that can no longer be applied. See docs/internals/proposals.md. */
async function proposals (app: FastifyInstance): Promise<void> {
  const context = leaderContextOf(app)
  runInBackground(app, new ProposalKeeper(context))
  proposalMetrics(app.metrics.registry, context)
}

export default fp(proposals, { name: 'proposals', fastify: '5.x', dependencies: ['storage', 'raft', 'metrics'] })
