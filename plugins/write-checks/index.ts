import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { requestKey } from '../../storage/rows/keys.ts'
import { decodeRequest } from '../../storage/rows/outcomes.ts'
import { ownerOf } from '../fairness/owner.ts'
import { checkMetrics } from './metrics.ts'
import { WriteValidator, type WriteIdentity } from './validator.ts'
import type { WriteCheck } from './write-check.ts'

/** Returns the checks that apply now. It runs for each write, because settings can change. */
type CheckSource = () => readonly WriteCheck[]

declare module 'fastify' {
  interface FastifyInstance {
    addWriteCheck: (source: CheckSource) => void
    writeChecks: Pick<WriteValidator, 'dryRun' | 'namesFor'>
  }
}

/**
 * Runs the checks that approve or reject writes. The leader runs them before a write acquires its
 * locks, so a slow check delays only the writes that it validates.
 */
async function writeChecks (app: FastifyInstance): Promise<void> {
  const { config, database, raft } = app
  const sources: CheckSource[] = []
  const validator: WriteValidator = new WriteValidator({
    // Without plugins, a write allocates no list.
    checks: () => sources.length === 1 ? sources[0]!() : sources.flatMap((source) => source()),
    catalog: () => database.catalog,
    catchUp: () => raft.readBarrier(),
    hasOutcome: async (identities) => {
      // Wait until this node has applied everything that earlier leaders committed.
      await raft.readBarrier()
      const now = raft.receipts.clock
      const results = await Promise.all(identities.map((identity) => hasOutcome(identity, now)))
      return results.includes(true)
    },
    bytesMax: config.uncommittedBytesMax,
    ownerOf: (author) => ownerOf(database, author),
    onCalled: checkMetrics(app.metrics.registry, () => validator.size),
    onFailed: ({ isRefused, ...event }) => {
      const subject = event.plugin === undefined ? 'validation hook' : 'check of a plugin'
      app.log.warn(event, `${subject} failed, write ${isRefused ? 'rejected' : 'allowed'}`)
    },
  })

  /**
   * Returns true if the write already has an outcome. Checks the expiry of an idempotency key,
   * because the row of an expired key may still exist.
   */
  async function hasOutcome ({ name, fingerprint }: WriteIdentity, now: number): Promise<boolean> {
    const row = await database.store.get('requests', requestKey(name))
    if (row === null || fingerprint === undefined) return row !== null
    const request = decodeRequest(row)
    return request.expiresAt > now && request.fingerprint.equals(fingerprint)
  }

  app.decorate('addWriteCheck', (source) => { sources.push(source) })
  app.decorate('writeChecks', validator)
  raft.addWriteGate({
    phase: 'hooks',
    admit: (write) => validator.validate(write),
    abandon: () => validator.abandon(),
  })
}

export default fp(writeChecks, {
  name: 'write-checks', fastify: '5.x', dependencies: ['storage', 'raft', 'metrics'],
})
