import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { paceInput } from '../../connections/paced-input.ts'
import { onInterceptable } from '../../connections/node-internals.ts'
import { Connection, jsonType, type ConnectionOptions, type FastHandler } from './connection.ts'

/** The parts of a request that exist on both paths. */
export type CheckedRequest = Pick<FastifyRequest, 'params' | 'routeOptions' | 'caller'>

/** Throws a problem to reject the request. A rejected request of the fast path is checked again by Fastify. */
type Check = (request: CheckedRequest) => void

type HandlerFactory = (app: FastifyInstance, request: FastifyRequest) => FastHandler

/** Names of the query parameters and additional headers that a handler reads from the first request. */
interface Understood {
  parameters?: string[]
  headers?: string[]
}

declare module 'fastify' {
  interface FastifyInstance {
    /**
     * Adds a check that both paths run. Use it instead of an `onRequest` hook if the result can differ between two
     * requests with the same headers: if it depends on the path, the time or the state of the node.
     */
    addCheck: (check: Check) => void
    runChecks: Check
    /**
     * Passes later requests of the same connection to a handler if they have the same method, query and headers as
     * this request. Call this function only after the request has passed all checks.
     */
    allowFastPath: (request: FastifyRequest, create: HandlerFactory, understood?: Understood) => void
    /** From now on, Fastify handles all requests. */
    stopFastPath: () => void
  }
  interface FastifyContextConfig {
    /** True if the plugin of a user has changed the route. */
    skipsFastPath?: true
  }
}

/** Headers that the fast path can ignore or understands. `fetch` adds the second line, and proxies add the others. */
const plainHeaders = new Set([
  'host', 'connection', 'user-agent', 'accept', 'accept-encoding', 'authorization', 'content-type', 'content-length',
  'accept-language', 'sec-fetch-mode',
  'forwarded', 'via', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-port', 'x-forwarded-proto', 'x-real-ip',
  'x-request-id', 'x-forwarded-scheme', 'x-original-forwarded-for', 'x-scheme',
  'x-envoy-expected-rq-timeout-ms', 'x-envoy-external-address', 'x-envoy-internal',
])

/**
 * Responds to repeated simple requests without `node:http` and Fastify, which need more CPU time than the rest of such
 * a request (docs/decisions/0070).
 */
async function fastPath (app: FastifyInstance, { nextRequestId }: Pick<ConnectionOptions, 'nextRequestId'>): Promise<void> {
  const { config, server } = app
  const connections = new Map<Socket, Connection>()
  const checks: Check[] = []
  const idleSeconds = Math.floor(server.keepAliveTimeout / 1000)
  // For Node.js, a connection is idle during a fast request. The request must therefore end before the idle timeout.
  let isEnabled = config.fastPath && Math.max(config.writeTimeoutSeconds, config.leaderWaitSeconds) < idleSeconds / 2
  const options: ConnectionOptions = {
    nextRequestId,
    bodyBytesMax: config.bodyBytesMax,
    headers: `${config.allowedOrigins === '' ? '' : 'vary: origin\r\n'}Connection: keep-alive\r\nKeep-Alive: timeout=${idleSeconds}\r\n`,
  }

  onInterceptable(server, (socket) => {
    if (!isEnabled) return
    connections.set(socket, new Connection(socket, options))
    socket.once('close', () => connections.delete(socket))
  })
  const releaseInput = paceInput(server)
  server.prependListener('request', (request: IncomingMessage, response: ServerResponse) => {
    connections.get(request.socket)?.onParsed(request, response)
  })
  // These requests do not emit `request`, so the connection cannot count their bytes.
  for (const event of ['checkContinue', 'checkExpectation', 'connect']) {
    server.prependListener(event, ({ socket }: IncomingMessage) => connections.get(socket)?.disable())
  }
  app.decorate('addCheck', (check) => {
    checks.push(check)
    app.addHook('onRequest', function runCheck (request, _reply, next) {
      check(request)
      next()
    })
  })
  app.decorate('runChecks', (request) => { for (const check of checks) check(request) })
  app.decorate('allowFastPath', (request, create, { parameters = [], headers: more = [] } = {}) => {
    const { headers, socket, url = '' } = request.raw
    // `request.query` also contains the defaults.
    const query = url.includes('?') ? url.slice(url.indexOf('?') + 1).split('&') : []
    const isPlain = query.every((pair) => parameters.includes(pair.split('=', 1)[0]!)) &&
      Object.keys(headers).every((name) => plainHeaders.has(name) || more.includes(name))
    const connection = isPlain ? connections.get(socket) : undefined
    if (connection === undefined || request.routeOptions.config.skipsFastPath === true) return
    connection.allow(create(app, request))
  })
  app.addHook('onRequest', (request, reply, next) => {
    const { started } = request.raw
    if (started === undefined) return next()
    started.response.then((response) => {
      if (response === null) return next()
      const { status, text, etag, cacheControl, headers } = response
      if (etag !== undefined) reply.header('etag', etag)
      reply.code(status).type(jsonType).headers({ 'cache-control': cacheControl, ...headers }).send(text)
    }, (error: Error) => {
      // After an error, Fastify skips the hooks that identify the caller.
      request.log = request.log.child(started.logFields)
      next(error)
    })
  })
  app.decorate('stopFastPath', () => {
    isEnabled = false
    for (const connection of connections.values()) connection.disable()
  })
  app.addHook('preClose', async () => {
    app.stopFastPath()
    await releaseInput()
  })
}

// These plugins add their headers to the responses that Fastify sends for the fast path.
export default fp(fastPath, { name: 'fast-path', fastify: '5.x', dependencies: ['trace', 'caching', 'cors'] })
