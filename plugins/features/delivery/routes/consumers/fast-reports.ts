import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { FastHandler, FastRequest, FastResponse } from '../../../../http/fast-path/connection.ts'
import { parseIfSmall } from '../../../../http/json/large-body.ts'
import { envelopeLimits } from '../../../../http/json/limits.ts'
import { acceptReport, newestRevisionIn, type ReportBody } from './accept-report.ts'

/** The client libraries name their tenant by its id. */
const reportPath = /^\/tenants\/(\d+)\/consumers$/

/** Accepts reports on the fast path, with the current permissions of the caller of `template`. */
export function fastReports (app: FastifyInstance, template: FastifyRequest): FastHandler {
  const { database, feed } = app
  const { method, routeOptions, clientCertificate } = template
  // Fastify counts a denial when it repeats the checks.
  const caller = template.caller?.uncounted() ?? null
  const headers = { 'changewell-consumer': template.headers['changewell-consumer'] as string | undefined }
  const isValid = template.getValidationFunction('body')!
  const limits = envelopeLimits(app.config)

  function respond (request: FastRequest): FastResponse | null {
    const id = reportPath.exec(request.path)?.[1]
    if (id === undefined) return null
    app.runChecks({ params: { tenant: id }, routeOptions, caller })
    const tenant = database.catalog.tenant(id)
    const body = parseIfSmall(request.body, limits) as ReportBody
    if (tenant === null || !isValid(body) || newestRevisionIn(body) > feed.tail.lastRevision) return null
    const text = `{"reportSeconds":${acceptReport(app, { caller, headers, body }, tenant)}}`
    return { status: 200, text, cacheControl: 'no-store', revision: database.revision }
  }

  return {
    handle (request) {
      try {
        return respond(request)
      } catch {
        // Fastify repeats the checks and sends the error.
        return null
      }
    },
    meter: app.metrics.meterOf(method, routeOptions.url!),
    logFields: { identity: caller?.identity ?? undefined, client: clientCertificate?.subject },
  }
}
