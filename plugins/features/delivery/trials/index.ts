import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { ProposalContent, ProposalRecord } from '../../../../model/proposal-record.ts'
import { servedTrialOf } from '../../../../model/rollout-record.ts'
import { TrialDelivery } from './delivery.ts'
import { Effect, Effects } from './effects.ts'
import { viewOf } from './reached.ts'
import type { TrialView } from './trial-view.ts'

declare module 'fastify' {
  interface FastifyInstance {
    trials: {
      delivery: TrialDelivery
      /** For a rollout that has started. Asks all nodes, in a turn of the owner. */
      view: (owner: string, record: ProposalRecord) => Promise<TrialView>
      /** Like `view`, for a write whose rollout has not started. */
      preview: (owner: string, content: ProposalContent) => Promise<TrialView>
    }
  }
}

/**
 * Knows which processes a rollout reaches, and gives the picked ones its values.
 * See docs/internals/proposals.md.
 */
async function trials (app: FastifyInstance): Promise<void> {
  const { consumers: { members }, database, raft } = app
  const effects = new Effects(database)
  const context = { database, members, time: () => raft.clock.now }
  app.decorate('trials', {
    delivery: new TrialDelivery(database, effects),
    view: async (owner, { id, rollout }) => {
      const effect = await effects.of(id)
      return viewOf(context, owner, effect, { id, trial: servedTrialOf(rollout) })
    },
    preview: (owner, content) => viewOf(context, owner, new Effect(database, content)),
  })
}

export default fp(trials, {
  name: 'trials',
  fastify: '5.x',
  dependencies: ['storage', 'raft', 'consumers'],
})
