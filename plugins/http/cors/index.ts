import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { originsOf } from './origins.ts'

declare module 'fastify' {
  interface FastifyInstance {
    cors: {
      /** Returns true if the request comes from a web page whose origin is in CHANGEWELL_ALLOWED_ORIGINS. */
      isAllowed: (request: FastifyRequest) => boolean
      /** Lets the web page read the response. Call this only for requests for which Fastify runs no hooks. */
      addHeaders: (request: FastifyRequest, reply: FastifyReply) => void
    }
  }
}

/** Response headers that scripts can read, in addition to the default ones such as `Content-Type`. */
const exposedHeaders = [
  'Accept', 'Accept-Patch', 'Allow', 'Changewell-Cluster-Id', 'Changewell-From', 'Changewell-Heartbeat-Seconds',
  'Changewell-Inherit', 'Changewell-Revision', 'Changewell-Rights', 'Changewell-WebSocket', 'ETag', 'Preference-Applied',
  'Link', 'Location', 'Retry-After', 'Server-Timing', 'WWW-Authenticate', 'X-Accel-Buffering', 'X-Request-Id',
].join(', ')

/**
 * Time for which a browser remembers the response to a preflight request. During this time, preflight requests from a
 * removed origin can still succeed.
 */
const preflightSeconds = 600

/**
 * Lets web pages of other origins use the API (CORS). Responds to preflight requests, which have no credentials.
 * `@fastify/cors` would add a route for `OPTIONS *`, which turns 404 into 405.
 */
async function cors (app: FastifyInstance): Promise<void> {
  const origins = new Set(originsOf(app.config.allowedOrigins))
  const isAllowed = ({ headers }: FastifyRequest): boolean => origins.has(headers.origin ?? '')

  function addHeaders (request: FastifyRequest, reply: FastifyReply): void {
    if (origins.size === 0) return
    reply.header('vary', 'origin')
    if (!isAllowed(request)) return
    reply.header('access-control-allow-origin', request.headers.origin)
    reply.header('access-control-allow-credentials', 'true')
    reply.header('access-control-expose-headers', exposedHeaders)
  }

  app.decorate('cors', { isAllowed, addHeaders })
  app.addHook('onRequest', (request, reply, next) => {
    addHeaders(request, reply)
    const method = request.headers['access-control-request-method']
    if (request.method !== 'OPTIONS' || method === undefined || !isAllowed(request)) return next()
    // The router and the access rules check the actual request, so every method and header is allowed here.
    reply.header('access-control-allow-methods', method)
    reply.header('access-control-allow-headers', request.headers['access-control-request-headers'] ?? '')
    reply.header('access-control-max-age', preflightSeconds)
    reply.code(204).send()
  })
}

export default fp(cors, { name: 'cors', fastify: '5.x', dependencies: ['trace', 'caching'] })
