import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyBaseLogger } from 'fastify'
import { repeat } from '../../lib/periodic.ts'
import { Problem } from '../../model/problem.ts'
import type { Database } from '../../storage/database/database.ts'

const intervalMs = 5000

/** Pause between two steps, so that most of the processor time remains for clients. */
const pauseMs = 10

/** Removes the leftovers of deleted collections in the background. Returns a function that stops the removal. */
export function startLeftoverRemoval (database: Database, log: FastifyBaseLogger): () => Promise<void> {
  return repeat(intervalMs, (signal) => database.removeLeftovers(() => sleep(pauseMs, undefined, { signal })), {
    // The database is not ready during a restore.
    isHarmless: (error) => error instanceof Problem && error.code === 'NOT_READY',
    onError: (err) => log.warn({ err }, 'cleanup of deleted collections failed, retrying'),
  })
}
