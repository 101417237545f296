import type { IncomingMessage, RequestListener } from 'node:http'
import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest, HTTPMethods } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../../model/problem.ts'
import { pluginProblem } from './plugin-problem.ts'
import { renderProblem, type ErrorTable, type RenderedProblem } from './render.ts'
import { toProblem } from './translate.ts'

export { clientErrorHandler, connectHandler, type RawResponseHooks } from './client-error.ts'

declare module 'fastify' {
  interface FastifyInstance {
    /** Renders a problem that is not the response to a request of a client, such as the last line of a stream. */
    renderProblem: (problem: Problem) => RenderedProblem
    /** Handles the server event `checkContinue`: sends 100 Continue unless the announced body is too large. */
    continuing: (handle: RequestListener) => RequestListener
  }
}

/** Sends every error as application/problem+json (RFC 9457). */
async function problems (app: FastifyInstance, { errors }: { errors: ErrorTable }): Promise<void> {
  app.decorate('renderProblem', (problem) => renderProblem(errors, problem))
  useProblems(app, errors)

  // Runs if a route handler calls `reply.callNotFound()`.
  app.setNotFoundHandler((request, reply) => sendProblem(errors, unroutedProblem(app, request), request, reply))

  // Open connections can deliver requests during shutdown. Fastify's own 503 response is not a problem document, so
  // `return503OnClosing` must be off.
  let closing = false
  app.addHook('preClose', async () => { closing = true })
  app.addHook('onRequest', ({ raw }, _reply, next) => {
    // A plugin needs its calls to finish the open requests and its own work.
    if (closing && raw.principal === undefined) return next(new Problem('DRAINING', { reason: 'the node is shutting down' }))
    next(protocolViolation(raw))
  })
  // Rejects the request before its body is read. Otherwise, an invalid body would hide the error about the method.
  app.addHook('preParsing', (request, _reply, _payload, next) => {
    next(request.is404 ? unroutedProblem(app, request) : null)
  })
  // Clients that send `Expect: 100-continue` get the 413 before they send an oversized body.
  const { bodyLimit: commonLimit = Infinity } = app.initialConfig
  const ownLimits = new Map<string | undefined, number | undefined>()
  app.addHook('onRoute', ({ url, bodyLimit }) => { ownLimits.set(url, bodyLimit) })
  app.decorate('continuing', (handle: RequestListener): RequestListener => (request, response) => {
    // The limit does not apply to uploads, which are never in memory as a whole.
    const isUpload = request.headers['content-type']?.startsWith('application/x-ndjson') === true
    const bodyLimit = ownLimits.get(request.url) ?? commonLimit
    if (isUpload || !(Number(request.headers['content-length']) > bodyLimit)) response.writeContinue()
    handle(request, response)
  })
  app.server.on('checkContinue', app.continuing((request, response) => app.routing(request, response)))
  // Ignores unknown values of `Expect`, as RFC 9110 (section 10.1.1) allows. By default, Node.js rejects them with 417.
  app.server.on('checkExpectation', (request, response) => app.routing(request, response))
}

/** Sets the error handler for the routes of an instance. */
export function useProblems (app: FastifyInstance, errors: ErrorTable): void {
  app.setErrorHandler((error, request, reply) => sendProblem(errors, error, request, reply))
}

/**
 * Returns a handler for Fastify's option `frameworkErrors`. The handler sends a problem document for requests that
 * Fastify rejects before routing, such as malformed paths. Fastify runs no hooks for these requests, so `prepare` must
 * do the work of the hooks.
 */
export function frameworkErrors (
  errors: ErrorTable, prepare: (request: FastifyRequest, reply: FastifyReply) => void = () => {}
) {
  return function handleFrameworkError (error: FastifyError, request: FastifyRequest, reply: FastifyReply): void {
    prepare(request, reply)
    sendProblem(errors, error, request, reply)
  }
}

function sendProblem (errors: ErrorTable, error: unknown, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const problem = pluginProblem(error, reply) ?? toProblem(error, request)
  const { status, headers, body } = renderProblem(errors, problem, request.id, request.url)
  const fields = { method: request.method, path: request.url.split('?', 1)[0], status, code: problem.code }
  const { plugin } = problem.params as { plugin?: string }
  const isUnexpected = problem.code === 'INTERNAL' || (problem.code === 'PLUGIN_ERROR' && status === 500)
  if (isUnexpected) request.log.error({ ...fields, plugin, err: problem.cause ?? problem }, 'request failed')
  else request.log[status >= 500 ? 'info' : 'debug']({ ...problem.params, ...fields }, 'request rejected')
  // After this challenge, browsers would open their own login dialog on top of the console.
  if (request.headers['x-requested-with'] !== undefined) delete headers['www-authenticate']
  // Fastify sets `connection: close` if it did not read the whole body. HTTP/2 forbids the `connection` header.
  if (request.raw.httpVersionMajor === 2) reply.removeHeader('connection')
  // Send a buffer, because Fastify adds a charset to the media type of a string.
  return reply.code(status).headers(headers).send(Buffer.from(body))
}

/** Checks rules of RFC 9112 that Node.js does not enforce, or enforces without a problem document. */
function protocolViolation ({ headers, rawHeaders, httpVersion }: IncomingMessage): Problem | undefined {
  // Section 3.2. The check of Node.js (`requireHostHeader`) must be off.
  if (headers.host === undefined && httpVersion === '1.1') return badRequest('the Host header is missing')
  let hosts = 0
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at]!
    if (name.length === 4 && name.toLowerCase() === 'host') hosts++
  }
  if (hosts > 1) return badRequest('the Host header must be sent only once')
  // Section 6.1. Node.js decodes only `chunked`, so the parser would receive any other coding undecoded.
  const coding = headers['transfer-encoding']
  if (coding === undefined || coding.toLowerCase() === 'chunked') return undefined
  return badRequest(`Transfer-Encoding ${coding} is not supported, only chunked`)
}

function badRequest (reason: string): Problem {
  return new Problem('BAD_REQUEST', { reason })
}

/** Returns the problem for a request without a route. */
function unroutedProblem (app: FastifyInstance, { method, url, raw }: FastifyRequest): Problem {
  // The listener for health checks replaces `url` in requests for other routes.
  const path = ((raw as { hiddenUrl?: string }).hiddenUrl ?? url).split('?', 1)[0]!
  // The router treats `*` like `/`, but no route supports `*` (RFC 9110, section 7.1).
  const allow = url === '*' ? [] : allowedMethods(app, url)
  // If a route handler calls `reply.callNotFound()`, the route exists, so `allow` includes its method.
  return allow.length === 0 || allow.includes(method)
    ? new Problem('ROUTE_NOT_FOUND', { method, path })
    : new Problem('METHOD_NOT_ALLOWED', { method, path, allow: allow.join(', ') })
}

function allowedMethods (app: FastifyInstance, url: string): string[] {
  const found = app.supportedMethods.flatMap((method) => {
    const route = app.findRoute({ method: method as HTTPMethods, url })
    return route === null ? [] : { method, isStatic: Object.keys(route.params).length === 0 }
  })
  // `/proposals/events` also matches `/proposals/:id`.
  const exact = found.filter(({ isStatic }) => isStatic)
  return (exact.length > 0 ? exact : found).map(({ method }) => method)
}

// A write that the fast path has started must get its response during a shutdown.
export default fp(problems, { name: 'problems', fastify: '5.x', dependencies: ['fast-path'] })
