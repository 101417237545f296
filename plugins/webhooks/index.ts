import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { requestKey } from '../../storage/rows/keys.ts'
import { decodeRequest } from '../../storage/rows/outcomes.ts'
import { ownerOf } from '../fairness/owner.ts'
import { hookMetrics } from './metrics.ts'
import { HookValidator, type WriteIdentity } from './validator.ts'

declare module 'fastify' {
  interface FastifyInstance {
    webhooks: Pick<HookValidator, 'dryRun'>
  }
}

/**
 * Validation hooks, which approve or reject writes. The leader calls the hooks before a write acquires its locks, so a
 * slow hook delays only the writes that it validates.
 */
async function webhooks (app: FastifyInstance): Promise<void> {
  const { config, database, raft } = app
  const validator: HookValidator = new HookValidator({
    hooks: () => database.settings.webhooks,
    catalog: () => database.catalog,
    catchUp: () => raft.readBarrier(),
    hasOutcome: async (identities) => {
      // Wait until this node has applied everything that earlier leaders committed.
      await raft.readBarrier()
      const results = await Promise.all(identities.map((identity) => hasOutcome(identity, raft.receipts.clock)))
      return results.includes(true)
    },
    bytesMax: config.uncommittedBytesMax,
    ownerOf: (author) => ownerOf(database, author),
    onCalled: hookMetrics(app.metrics.registry, () => validator.size),
    onFailed: ({ isRefused, ...event }) => {
      app.log.warn(event, isRefused ? 'validation hook failed, write rejected' : 'validation hook failed, write allowed')
    },
  })
  /**
   * Returns true if the write already has an outcome. Checks the expiry of an idempotency key, because the row of an
   * expired key may still exist.
   */
  async function hasOutcome ({ name, fingerprint }: WriteIdentity, now: number): Promise<boolean> {
    const row = await database.store.get('requests', requestKey(name))
    if (row === null || fingerprint === undefined) return row !== null
    const request = decodeRequest(row)
    return request.expiresAt > now && request.fingerprint.equals(fingerprint)
  }

  app.decorate('webhooks', validator)
  raft.addWriteGate({
    phase: 'hooks',
    admit: (write) => validator.validate(write),
    abandon: () => validator.abandon(),
  })
}

export default fp(webhooks, { name: 'webhooks', fastify: '5.x', dependencies: ['storage', 'raft', 'metrics'] })
