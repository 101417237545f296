import type { FastifyRequest } from 'fastify'
import { EnvelopeParser, type EnvelopeLimits } from '../../../../../model/json/envelope.ts'
import { invalidField, Problem } from '../../../../../model/problem.ts'
import type { MessageHandler } from '../../../../feed/socket-outlet.ts'
import { explain } from '../../../../http/problems/reason.ts'
import { toProblem } from '../../../../http/problems/translate.ts'
import { acceptReport, newestRevisionIn, type ReportBody } from './accept-report.ts'
import { report as reportSchema } from './report-schema.ts'

const retrySecondsMax = 30

/** A report has far fewer values. Parsing thousands of them would hold up the reports of other readers. */
const limits: EnvelopeLimits = { depthMax: 4, valuesMax: 200, membersMax: 100, stringBytesMax: 32 * 1024 }

/**
 * Accepts reports on the WebSocket of a stream, with the current permissions of its caller. Most reports get no answer,
 * because an answer doubles the cost. See docs/internals/websocket.md.
 *
 * @param tenantId the tenant of the stream, or undefined if it has none
 */
export function socketReports (request: FastifyRequest, tenantId: number | undefined): MessageHandler {
  let intervalSeconds = retrySecondsMax
  /** The number of refusals since the last accepted report. */
  let refusals = 0
  let isFirst = true

  return (message) => {
    let stopped: true | undefined
    try {
      const body = parse(request, message)
      if (body.stopped === true || body.failed === true) stopped = true
      const reportSeconds = accept(request, tenantId, body)
      const isNews = isFirst || refusals > 0 || reportSeconds !== intervalSeconds || stopped === true
      intervalSeconds = reportSeconds
      refusals = 0
      isFirst = false
      return isNews ? lineOf({ reportSeconds, stopped }) : null
    } catch (error) {
      const problem = toProblem(error, request)
      if (problem.code === 'INTERNAL') request.log.error({ err: error }, 'report failed')
      const reportSeconds = Math.min(2 ** refusals++, intervalSeconds, retrySecondsMax)
      const { body } = request.server.renderProblem(problem)
      return lineOf({ reportSeconds, stopped, problem: JSON.parse(body) as object })
    }
  }
}

function lineOf (report: object): string {
  return `${JSON.stringify({ report })}\n`
}

/** @throws Problem INVALID_JSON, INVALID_FIELD */
function parse (request: FastifyRequest, message: Buffer): ReportBody {
  const parser = new EnvelopeParser(message, limits)
  parser.advance(message.length)
  const body = parser.value
  const isValid = request.compileValidationSchema(reportSchema, 'body')
  if (!isValid(body)) throw new Problem('INVALID_FIELD', explain(isValid.errors!, 'body'))
  return body as ReportBody
}

/** Has the checks of the route for reports, but does not wait for a revision. */
function accept (request: FastifyRequest, tenantId: number | undefined, body: ReportBody): number {
  const { server: app, caller } = request
  const { database, feed } = app
  if (tenantId === undefined) throw invalidField('tenant', 'is missing. To send reports, open the WebSocket with ?tenant=NAME')
  app.runChecks(request)
  app.access.of(request).assert('read', String(tenantId))
  const tenant = database.catalog.existingTenant(String(tenantId))
  const newest = newestRevisionIn(body)
  if (newest > feed.tail.lastRevision) throw new Problem('REVISION_AHEAD', { since: newest, revision: database.revision })
  const headers = { 'changewell-consumer': request.headers['changewell-consumer'] as string | undefined }
  return acceptReport(app, { caller, headers, body }, tenant)
}
