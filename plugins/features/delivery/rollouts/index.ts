import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { isWithin } from '../../../../model/names.ts'
import { Problem } from '../../../../model/problem.ts'
import { refusedParts } from '../../../../model/trial.ts'
import { ownerOfProposal } from '../../../../storage/rows/proposals.ts'
import { redactParams } from '../../../auth/callers/redaction.ts'
import { authorRefusal } from '../proposals/author.ts'
import { leaderContextOf, runInBackground } from '../proposals/background.ts'
import { detailOf } from '../proposals/problem-detail.ts'
import { RolloutAlarms } from './alarms.ts'
import { RolloutDriver } from './driver.ts'
import { callHealthCheck } from './health-check.ts'

/** Takes rollouts through their stages. See docs/internals/rollouts.md. */
async function rollouts (app: FastifyInstance): Promise<void> {
  const { consumers, database, raft, trials } = app
  const closing = new AbortController()
  app.addHook('onClose', async () => closing.abort())
  const context = leaderContextOf(app)
  const driver = new RolloutDriver({
    ...context,
    listConsumers: consumers.list,
    members: consumers.members,
    judge: consumers.judge,
    viewTrial: (record) => trials.view(ownerOfProposal(record), record),
    checkHealth: (check, target) => callHealthCheck(check, target, closing.signal),
    authorRefusal: (record) => authorRefusal(app.access, record),
    describe ({ code, params }, { tenants }) {
      // A caller with roles on only these tenants can see the text.
      const can = (_: unknown, name: string): boolean => tenants.some((top) => isWithin(name, top))
      return detailOf(app, new Problem(code, redactParams({ can }, code, params)))
    },
  })
  runInBackground(app, driver)
  raft.leaderQueries.handle('rollout-look', async (query) => {
    const { rollouts, waitMs } = query as { rollouts: number[], waitMs: number }
    const looks = Promise.all(rollouts.map((id) => driver.nextLook(id)))
    await Promise.race([looks, sleep(waitMs, undefined, { ref: false })])
    return database.revision
  })
  raft.leaderQueries.handle('rollout-requests', (id) => driver.requestsOf(id as number) ?? null)
  const alarms = new RolloutAlarms({ ...context, judge: consumers.judge })
  consumers.onRejection = (report) => {
    const refused = refusedParts(report)
    if (refused.length === 0) return alarms.add(report.tenants)
    // With several trials, the leader decides which one is the cause.
    if (refused.length > 1) return
    const part = refused[0]!
    const picked = trials.delivery.rolloutsOf(consumers.recorder.pickOf(report) ?? '')
    if (picked.includes(parseInt(part))) alarms.addRefusal(part, report)
  }
  runInBackground(app, alarms)
}

export default fp(rollouts, {
  name: 'rollouts',
  fastify: '5.x',
  dependencies: ['storage', 'raft', 'proposals', 'auth', 'consumers', 'trials', 'problems'],
})
