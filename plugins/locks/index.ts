import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { ownerOf } from '../fairness/owner.ts'
import { LockManager } from './manager.ts'
import { lockMetrics } from './metrics.ts'

declare module 'fastify' {
  interface FastifyInstance {
    locks: LockManager
  }
}

/** The leader acquires locks before it proposes a write, and releases them when the outcome is known. */
async function locks (app: FastifyInstance): Promise<void> {
  const { config, database, raft } = app
  const manager: LockManager = new LockManager({
    catalog: () => database.catalog,
    waitSeconds: config.lockWaitSeconds,
    waitersMax: config.lockWaitersMax,
    accountOf: ({ author }) => ownerOf(database, author),
    onWaited: lockMetrics(app.metrics.registry, () => manager),
  })
  raft.addWriteGate({
    phase: 'locks',
    admit: (write) => manager.acquire(write),
    abandon: () => manager.abandon(),
  })
  app.decorate('locks', manager)
}

export default fp(locks, { name: 'locks', fastify: '5.x', dependencies: ['storage', 'raft', 'metrics'] })
