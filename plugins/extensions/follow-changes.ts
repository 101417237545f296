import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyInstance } from 'fastify'
import { withDeadline } from '../../lib/deadline.ts'
import { retry } from '../../lib/retry.ts'
import type { Principal } from '../auth/credentials/principal.ts'
import { callAs, isTemporary } from './call-api.ts'
import type { Change, Changewell } from './interface.ts'

const pollSecondsMax = 30
const requestMsMax = 120_000
const retryMsMax = 2000
const startPollMs = 20

/** Implements `changes` with long polls. It keeps one page, and reads the next one on demand. */
export async function * followChanges (
  app: FastifyInstance, principal: Principal, options: Parameters<Changewell['changes']>[0]
): AsyncGenerator<Change> {
  const { config, extensions, log } = app
  const { since, tenant } = options
  const signal = AbortSignal.any([extensions.closing, options.signal ?? extensions.closing])

  function read<Body> (path: string): Promise<Body> {
    // Each request gets its own signal, because it never removes its listener.
    return retry(() => withDeadline(requestMsMax, signal, (own) => (
      callAs(app, { principal, signal: own })<Body>('GET', path)
    )), { maxMs: retryMsMax, signal, onFailure })
  }

  function onFailure (err: Error, isNew: boolean): void {
    if (!isTemporary(err)) throw err
    const { identity } = principal
    if (isNew) log.info({ identity, reason: err.message }, 'feed of a plugin waits')
  }

  try {
    while (!extensions.isListening) await sleep(startPollMs, undefined, { signal })
    let path = `/changes?block=${Math.min(config.blockSecondsMax, pollSecondsMax)}`
    if (tenant !== undefined) {
      // Between two pages, the name could pass to another tenant.
      const { id } = await read<{ id: number }>(`/tenants/${encodeURIComponent(tenant)}`)
      path += `&tenant=${id}`
    }
    for (let last = since; ;) {
      const page = await read<{ changes: Change[], lastRevision: number }>(`${path}&since=${last}`)
      for (const change of page.changes) {
        if (signal.aborted) return
        yield change
      }
      last = page.lastRevision
    }
  } catch (error) {
    if (!signal.aborted) throw error
    // A loop that opens the feed again must not starve the event loop.
    await sleep(startPollMs)
  }
}
