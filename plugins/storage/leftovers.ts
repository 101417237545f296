import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyBaseLogger } from 'fastify'
import { Problem } from '../../model/problem.ts'
import type { Database } from '../../storage/database/database.ts'

const intervalMs = 5000

/** Pause between two steps, so that most of the processor time remains for clients. */
const pauseMs = 10

/** Removes the leftovers of deleted collections in the background. Returns a function that stops the removal. */
export function startLeftoverRemoval (database: Database, log: FastifyBaseLogger): () => Promise<void> {
  const closing = new AbortController()
  const { signal } = closing
  let running: Promise<void> | null = null
  let loggedError: string | null = null
  const report = (error: Error): void => {
    const isRestoring = error instanceof Problem && error.code === 'NOT_READY'
    if (signal.aborted || isRestoring || error.message === loggedError) return
    loggedError = error.message
    log.warn({ err: error }, 'cleanup of deleted collections failed, retrying')
  }
  const pause = (): Promise<void> => sleep(pauseMs, undefined, { signal })
  const timer = setInterval(() => {
    running ??= database.removeLeftovers(pause).catch(report).finally(() => { running = null })
  }, intervalMs).unref()
  return async () => {
    clearInterval(timer)
    closing.abort()
    await running
  }
}
