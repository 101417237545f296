import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { CountRequests } from './request-counts.ts'

const slowMs = 1000
/** Probes and scrapes pass while real requests fail, and continue when real requests stop. */
const probePath = new RegExp('^/(health(/(live|liveness|ready|readiness|startup|started))?|health[-_]?check|healthz|' +
  'livez|liveness|readyz?|readiness|ping|metrics)/?(\\?|$)')
const probeAgent = /^(kube-probe|Prometheus|ELB-HealthChecker|GoogleHC)\//

interface Timing {
  startedAt: number
  /** Unset until Fastify starts the response. The duration of a download or a stream does not count. */
  respondedAt?: number
}

/** Counts the requests of an app, and returns the function for `consumer.requests`. */
export function countServedRequests (app: FastifyInstance): CountRequests {
  const counts = { total: 0, failed: 0, refused: 0, slow: 0 }
  const timings = new WeakMap<FastifyRequest, Timing>()

  function count ({ raw }: FastifyReply, { startedAt, respondedAt }: Timing): void {
    const hasStatus = respondedAt !== undefined || raw.headersSent
    // A handler that writes to the raw response has an unknown time. Without a status, the client has given up.
    const waitedMs = (respondedAt ?? (hasStatus ? startedAt : performance.now())) - startedAt
    counts.total++
    if (waitedMs > slowMs) counts.slow++
    if (raw.statusCode >= 500) counts.failed++
    else if (raw.statusCode >= 400) counts.refused++
  }

  function track (request: FastifyRequest, reply: FastifyReply): Timing {
    const timing = { startedAt: performance.now() }
    timings.set(request, timing)
    // The hook `onResponse` does not run for a request that hangs until its client leaves.
    if (isCounted(request)) reply.raw.once('close', () => count(reply, timing))
    return timing
  }

  app.addHook('onRequest', (request, reply, done) => {
    track(request, reply)
    done()
  })
  app.addHook('onSend', (request, reply, _payload, done) => {
    // An earlier hook can respond before the one above runs.
    const timing = timings.get(request) ?? track(request, reply)
    timing.respondedAt = performance.now()
    done()
  })
  return () => counts
}

function isCounted ({ url, headers }: FastifyRequest): boolean {
  const isWebSocket = headers.upgrade?.toLowerCase() === 'websocket'
  return !isWebSocket && !probePath.test(url) && !probeAgent.test(headers['user-agent'] ?? '')
}
