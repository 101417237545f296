import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../model/problem.ts'

/**
 * Delays a request until this node has reached the revision in `Changewell-Min-Revision`. Clients use it to read a
 * write that another node confirmed.
 */
async function minRevision (app: FastifyInstance): Promise<void> {
  const { config, database, feed } = app
  const timeoutSeconds = config.leaderWaitSeconds

  app.addHook('preHandler', (request, reply, next) => {
    const header = request.headers['changewell-min-revision']
    // Most requests lack this header and continue immediately, without a promise. Requests without a route are not
    // authenticated, so they must not use up the limit for waiting readers.
    if (header === undefined || request.is404 || isMonitoring(request)) return next()
    waitFor(revisionOf(header), reply).then(() => app.access.recheck(request)).then(() => next(), next)
  })

  async function waitFor (wanted: number, reply: FastifyReply): Promise<void> {
    database.assertNotLost(wanted)
    // A read makes the leader send the entries that it has deferred for a read-only replica.
    if (database.revision < wanted) app.raft.readBarrier().catch(() => {})
    if (await feed.reach(wanted, timeoutSeconds, reply)) return
    throw new Problem('REVISION_TIMEOUT', { wanted, revision: database.revision, timeoutSeconds })
  }
}

/** Health and metrics routes must respond even if replication is stuck. */
function isMonitoring ({ routeOptions: { config: { role } } }: FastifyRequest): boolean {
  return role === 'open' || role === 'metrics'
}

function revisionOf (header: FastifyRequest['headers'][string]): number {
  const wanted = typeof header === 'string' && /^\d{1,16}$/.test(header) ? Number(header) : NaN
  if (Number.isSafeInteger(wanted)) return wanted
  throw new Problem('INVALID_FIELD', { field: 'changewell-min-revision', reason: 'must be a revision (an integer from 0)' })
}

export default fp(minRevision, { name: 'min-revision', fastify: '5.x', dependencies: ['auth', 'feed', 'raft', 'storage'] })
