import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { repeat } from '../../lib/periodic.ts'
import { Problem } from '../../model/problem.ts'
import type { Authored } from '../../model/types.ts'
import { Expirer } from './expirer.ts'
import { expiryMetrics } from './metrics.ts'
import { findOrphans } from './orphans.ts'

declare module 'fastify' {
  interface FastifyInstance {
    /** Asks the leader, which has the timers of the leases. Both methods throw the problem NO_LEADER. */
    leaseTimers: {
      /** See `Expirer.renew`. */
      renew: (id: string, caller: Authored) => Promise<number>
      /** See `Expirer.timesLeft`. */
      timesLeft: (ids: string[]) => Promise<number[]>
    }
  }
}

/** Interval at which the leader looks for keys and leases that have expired. */
const tickMs = 20

/** Interval at which the leader looks for leases whose token has ended. */
const orphanSearchMs = 500

const retryMs = 50

/** Runs the `Expirer`, and connects the other nodes to the one on the leader. */
async function expiry (app: FastifyInstance): Promise<void> {
  const { config, database, raft } = app
  const metrics = expiryMetrics(app.metrics.registry, database)
  const expirer = new Expirer({
    database,
    leaderTime: () => raft.leaderTime,
    propose: (draft) => raft.propose(draft),
    readBarrier: () => raft.readBarrier(),
    onExpired: metrics.onExpired,
  })
  app.addHook('onClose', repeat(tickMs, () => expirer.tick(), {
    canOverlap: true,
    isHarmless: isLeaderChange,
    onError: (err) => app.log.warn({ err }, 'deletion of expired keys failed, retrying'),
  }))
  app.addHook('onClose', repeat(orphanSearchMs, async () => {
    if (raft.leaderTime !== null) await findOrphans(database, app.access.permissions, (id) => expirer.end(id))
  }, { onError: (err) => app.log.warn({ err }, 'search for leases of ended tokens failed, retrying') }))

  raft.leaderQueries.handle('lease-renew', (query) => {
    const { id, holder, ...caller } = query as { id: string, holder?: string } & Pick<Authored, 'attribution'>
    return expirer.renew(id, { ...caller, ...(holder !== undefined && { author: holder }) })
  })
  raft.leaderQueries.handle('lease-times', (ids) => expirer.timesLeft(ids as string[]))

  /** Waits for a leader, like a write. A leader that is silent for an election timeout has probably been replaced. */
  async function ask (name: string, query: unknown): Promise<unknown> {
    const deadline = performance.now() + config.leaderWaitSeconds * 1000
    for (;;) {
      try {
        return await raft.leaderQueries.ask(name, query, database.settings.electionMs)
      } catch (error) {
        if (!isLeaderChange(error) || performance.now() > deadline) throw error
      }
      await sleep(retryMs)
    }
  }

  app.decorate('leaseTimers', {
    async renew (id, { author: holder, attribution }) {
      if (!database.leases.byId.has(id)) {
        await raft.readBarrier()
        // The leader may run a release without leases.
        if (!database.leases.byId.has(id)) throw new Problem('LEASE_NOT_FOUND', { lease: id })
      }
      const ttlSeconds = await ask('lease-renew', { id, holder, attribution }) as number
      metrics.onRenewed()
      return ttlSeconds
    },
    timesLeft: async (ids) => ids.length === 0 ? [] : await ask('lease-times', ids) as number[],
  })
}

function isLeaderChange (error: unknown): boolean {
  return error instanceof Problem && ['NO_LEADER', 'DRAINING'].includes(error.code)
}

export default fp(expiry, { name: 'expiry', fastify: '5.x', dependencies: ['storage', 'raft', 'auth', 'metrics'] })
