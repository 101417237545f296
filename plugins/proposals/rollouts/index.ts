import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../../model/problem.ts'
import { redactParams } from '../../auth/visibility/redaction.ts'
import { authorRefusal } from '../author.ts'
import { leaderContextOf, runInBackground } from '../background.ts'
import { detailOf } from '../problem-detail.ts'
import { RolloutAlarms } from './alarms.ts'
import { RolloutDriver } from './driver.ts'
import { callHealthCheck } from './health-check.ts'

/** Takes rollouts through their stages. See docs/internals/proposals.md. */
async function rollouts (app: FastifyInstance): Promise<void> {
  const { consumers } = app
  const closing = new AbortController()
  app.addHook('onClose', async () => closing.abort())
  const context = leaderContextOf(app)
  runInBackground(app, new RolloutDriver({
    ...context,
    listConsumers: consumers.list,
    judge: consumers.judge,
    checkHealth: (check, ring) => callHealthCheck(check, ring, closing.signal),
    authorRefusal: (record) => authorRefusal(app.access, record),
    describe ({ code, params }, { tenants }) {
      // A caller with roles on only these tenants can see the text.
      const caller = { can: (_: unknown, name: string) => tenants.some((tenant) => `${name}/`.startsWith(`${tenant}/`)) }
      return detailOf(app, new Problem(code, redactParams(caller, code, params)))
    },
  }))
  const alarms = new RolloutAlarms({ ...context, judge: consumers.judge })
  consumers.onRejection = ({ tenants }) => alarms.add(tenants)
  runInBackground(app, alarms)
}

export default fp(rollouts, { name: 'rollouts', fastify: '5.x', dependencies: ['storage', 'raft', 'proposals', 'auth', 'consumers', 'problems'] })
