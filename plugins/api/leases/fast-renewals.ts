import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { FastHandler, FastResponse } from '../../http/fast-path/connection.ts'

const renewalPath = /^\/leases\/([0-9a-f]{16})\/renew$/

/** Renews leases on the fast path, with the current permissions of the caller of `template`. */
export function fastRenewals (app: FastifyInstance, template: FastifyRequest): FastHandler {
  const { method, routeOptions, clientCertificate } = template
  // Fastify counts a denial when it repeats the checks.
  const caller = template.caller?.uncounted() ?? null
  const identity = caller?.identity ?? undefined

  async function renew (id: string): Promise<FastResponse> {
    const { authored } = app.access.of({ caller })
    const text = `{"id":"${id}","ttlSeconds":${await app.leaseTimers.renew(id, authored)}}`
    return { status: 200, text, cacheControl: 'no-store', revision: app.database.revision }
  }

  return {
    handle ({ path, body }) {
      const id = renewalPath.exec(path)?.[1]
      if (id === undefined || body.length > 0) return null
      try {
        app.runChecks({ params: { id }, routeOptions, caller })
      } catch {
        return null
      }
      return renew(id)
    },
    meter: app.metrics.meterOf(method, routeOptions.url!),
    logFields: { identity, client: clientCertificate?.subject },
  }
}
