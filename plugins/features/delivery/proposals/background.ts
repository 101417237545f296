import type { FastifyInstance } from 'fastify'
import { asSharedWork } from '../../../../lib/pacing/own-time.ts'
import { repeat } from '../../../../lib/periodic.ts'
import { Problem } from '../../../../model/problem.ts'
import type { LeaderContext } from './keeper.ts'
import { asAutomatic } from './step-writes.ts'

const tickMs = 50

/** These errors only say that another step or another leader was first. */
const harmlessCodes = ['PROPOSAL_CHANGED', 'NO_LEADER', 'DRAINING']

export function leaderContextOf ({ database, raft }: FastifyInstance): LeaderContext {
  return {
    database,
    leaderTerm: () => raft.leaderTime?.term ?? null,
    // A write can start a batch that also has the writes of others.
    propose: (write) => asSharedWork(() => raft.propose(asAutomatic(write, database.clusterVersion))),
    now: () => performance.now(),
    time: () => raft.clock.now,
  }
}

/** Calls `tick` at short intervals until the node closes. */
export function runInBackground (app: FastifyInstance, worker: { tick: () => Promise<void> }): void {
  app.addHook('onClose', repeat(tickMs, () => worker.tick(), {
    canOverlap: true,
    isHarmless: (error) => error instanceof Problem && harmlessCodes.includes(error.code),
    onError: (err) => app.log.warn({ err }, 'step of a proposal or rollout failed, retrying'),
  }))
}
