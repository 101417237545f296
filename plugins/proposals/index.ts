import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../model/problem.ts'
import { RolloutAlarms } from './rollouts/alarms.ts'
import { RolloutDriver } from './rollouts/driver.ts'
import { callHealthCheck } from './rollouts/health-check.ts'
import { redactParams } from '../auth/visibility/redaction.ts'
import { authorRefusal } from './author.ts'
import { detailOf } from './problem-detail.ts'
import { ProposalKeeper, type LeaderContext } from './keeper.ts'
import { proposalMetrics } from './metrics.ts'

const tickMs = 50

/** Pause after an error, so that a full disk does not cause a busy loop. */
const failurePauseMs = 500

/** These errors only say that another step or another leader was first. */
const harmlessCodes = ['PROPOSAL_CHANGED', 'NO_LEADER', 'DRAINING']

/** Runs the background work for proposals and rollouts. See docs/internals/proposals.md. */
async function proposals (app: FastifyInstance): Promise<void> {
  const { consumers, database, raft } = app
  const closing = new AbortController()
  const context: LeaderContext = {
    database,
    leaderTerm: () => raft.leaderTime?.term ?? null,
    propose: (write) => raft.propose(write),
    now: () => performance.now(),
    time: () => raft.clock.now,
  }
  const alarms = new RolloutAlarms({ ...context, survey: consumers.survey })
  consumers.reports.onRejection = (report) => alarms.add(report)
  const driver = new RolloutDriver({
    ...context,
    listConsumers: consumers.list,
    checkHealth: (check, ring) => callHealthCheck(check, ring, closing.signal),
    authorRefusal: (record) => authorRefusal(app.access, record),
    describe ({ code, params }, { tenants }) {
      // Everyone who can read these tenants sees the text.
      const readers = { can: (_: unknown, name: string) => tenants.some((tenant) => `${name}/`.startsWith(`${tenant}/`)) }
      return detailOf(app, new Problem(code, redactParams(readers, code, params)))
    },
  })
  const timers = [new ProposalKeeper(context), driver, alarms].map((worker) => repeat(() => worker.tick()))
  proposalMetrics(app.metrics.registry, context)
  app.addHook('onClose', async () => {
    closing.abort()
    for (const timer of timers) clearInterval(timer)
  })

  function repeat (tick: () => Promise<void>): NodeJS.Timeout {
    let loggedError: string | null = null
    let pausedUntil = 0
    return setInterval(() => {
      if (performance.now() < pausedUntil) return
      tick().catch((error: Error) => {
        if (closing.signal.aborted || (error instanceof Problem && harmlessCodes.includes(error.code))) return
        pausedUntil = performance.now() + failurePauseMs
        if (error.message !== loggedError) app.log.warn({ err: error }, 'step of a proposal or rollout failed, retrying')
        loggedError = error.message
      })
    }, tickMs).unref()
  }
}

export default fp(proposals, {
  name: 'proposals', fastify: '5.x', dependencies: ['storage', 'raft', 'auth', 'consumers', 'metrics', 'problems'],
})
