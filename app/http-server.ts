import { randomBytes } from 'node:crypto'
import Fastify, {
  LogController, type FastifyBaseLogger, type FastifyInstance, type FastifyReply, type FastifyRequest,
  type FastifyServerOptions,
} from 'fastify'
import { unsupportedFeatures } from '../plugins/connections/node-internals.ts'
import { withoutExtraSlashes } from '../plugins/http/consul-address.ts'
import { LazyLogger } from '../plugins/http/lazy-logger.ts'
import { paceClosing } from '../plugins/connections/paced-closing.ts'
import { clientErrorHandler, connectHandler, frameworkErrors, type RawResponseHooks } from '../plugins/http/problems/index.ts'
import { setRequestId } from '../plugins/http/trace.ts'
import { clusterIdHeader } from '../plugins/storage/cluster-id.ts'
import { Http2Response, type Tls } from '../plugins/tls/index.ts'
import type { Config } from './config.ts'
import { errors } from './errors.ts'

/** Creates a Fastify instance without plugins, which applies the limits and responds to malformed requests. */
export function createHttpServer (
  config: Config, logger: FastifyBaseLogger, security: Tls, nextRequestId: () => string
): FastifyInstance {
  const requestTimeout = config.requestTimeoutSeconds * 1000
  const rawResponseHooks: RawResponseHooks = {
    headersOf: ({ database }) => ({
      'x-request-id': nextRequestId(), 'changewell-revision': String(database.revision), ...clusterIdHeader(database),
    }),
    onResponse: (instance, method, status) => instance.metrics.countUnrouted(method, status),
  }
  const app = Fastify({
    loggerInstance: logger,
    childLoggerFactory: (parent, bindings, options) => new LazyLogger(parent, bindings, options),
    logController: new LogController({ disableRequestLogging: true }),
    bodyLimit: config.bodyBytesMax,
    requestTimeout,
    ...listenerOptions(config, security),
    return503OnClosing: false,
    routerOptions: { maxParamLength: 16 * 1024, caseSensitive: true },
    rewriteUrl: ({ url = '' }) => withoutExtraSlashes(url),
    genReqId: ({ started }) => started?.requestId ?? nextRequestId(),
    // Recovery can take minutes after a power failure.
    pluginTimeout: 0,
    frameworkErrors: frameworkErrors(errors, prepareResponse),
    clientErrorHandler: clientErrorHandler(errors, rawResponseHooks),
  }) as unknown as FastifyInstance
  app.server.on('connect', connectHandler(errors, app, rawResponseHooks))
  for (const feature of unsupportedFeatures(security.credentials.length > 0)) {
    logger.warn({ nodeVersion: process.version }, `${feature} disabled, unsupported Node.js version`)
  }
  paceClosing(app.server)
  // By default Node.js silently drops headers after the first 1000, which could remove a precondition. The limit for
  // the total size of the headers is sufficient.
  app.server.maxHeadersCount = 0
  // Fastify does not set these timeouts on an HTTP/2 server, although the server also accepts HTTP/1.1 connections.
  Object.assign(app.server, {
    requestTimeout,
    // Node.js limits the whole request to the longer of `requestTimeout` and `headersTimeout`. The default of
    // `headersTimeout` is 60 seconds.
    headersTimeout: requestTimeout,
    keepAliveTimeout: app.initialConfig.keepAliveTimeout,
    connectionsCheckingInterval: checkingMs(config),
  })
  return app
}

/** Options of the client listener: HTTP, HTTPS, or HTTPS with HTTP/2. */
function listenerOptions (config: Config, { listenerOptions: tls }: Tls): FastifyServerOptions {
  const http = { requireHostHeader: false, connectionsCheckingInterval: checkingMs(config) }
  if (tls === null) return { http, forceCloseConnections: 'idle' } as FastifyServerOptions
  if (!config.http2) return { https: { ...http, ...tls }, forceCloseConnections: 'idle' } as unknown as FastifyServerOptions
  const https = { ...http, ...tls, allowHTTP1: true, Http2ServerResponse: Http2Response }
  return { http2: true, https } as unknown as FastifyServerOptions
}

/** Interval at which Node.js looks for timed out requests. The default of 30 seconds would delay short timeouts. */
function checkingMs ({ requestTimeoutSeconds }: Config): number {
  return Math.min(requestTimeoutSeconds * 500, 5000)
}

/**
 * Sets the common headers of a response, and counts the response. This function is for requests for which Fastify runs
 * no hooks.
 */
function prepareResponse (request: FastifyRequest, reply: FastifyReply): void {
  const { cors, database, metrics: { countUnrouted } } = request.server
  setRequestId(request, reply)
  cors.addHeaders(request, reply)
  reply.header('changewell-revision', database.revision).headers(clusterIdHeader(database))
  reply.raw.once('finish', () => countUnrouted(request.method, reply.statusCode))
}

/** Generates unique request ids: a random prefix for each process and a counter. */
export function requestIds (): () => string {
  const prefix = randomBytes(6).toString('hex')
  let count = 0
  return () => `${prefix}-${(++count).toString(36)}`
}
