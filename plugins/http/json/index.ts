import type { Readable } from 'node:stream'
import { errorCodes, type FastifyInstance, type FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../../model/problem.ts'
import { assertPlainUtf8 } from '../checks.ts'
import { clientLeft } from '../problems/client-left.ts'
import { responseOf } from '../raw-bodies.ts'
import { LargeBody, parseIfSmall } from './large-body.ts'
import { envelopeLimits } from './limits.ts'

/** Runs the parser of a large body when its request has a turn. */
type ParseScheduler = (request: FastifyRequest, parse: () => Promise<unknown>) => Promise<unknown>

declare module 'fastify' {
  interface FastifyInstance {
    /** Without a scheduler, each large body is parsed at once. */
    scheduleLargeBodies: (scheduler: ParseScheduler) => void
  }
}

/**
 * Replaces Fastify's JSON parser with a strict one that keeps `data` members as bytes. Rejects charsets other
 * than UTF-8 with UNSUPPORTED_MEDIA_TYPE, and malformed bodies with INVALID_JSON.
 */
export function useStrictJson (app: FastifyInstance): void {
  const limits = envelopeLimits(app.config)

  function parse (request: FastifyRequest, body: Buffer, done: (error: Error | null, body?: unknown) => void) {
    if (isUnused(request, body)) return done(null)
    assertPlainUtf8(request)
    done(null, parseIfSmall(body, limits))
  }

  app.removeAllContentTypeParsers()
  app.addContentTypeParser('application/json', { parseAs: 'buffer' }, parse)
  app.addContentTypeParser(/^application\/[^;]+\+json(?:;|$)/, { parseAs: 'buffer' }, parse)
  app.addContentTypeParser('*', async ({ is404, method }: FastifyRequest, body: Readable) => {
    if (is404 || (method === 'DELETE' && await isEmpty(body))) return
    throw new errorCodes.FST_ERR_CTP_INVALID_MEDIA_TYPE()
  })
}

async function json (app: FastifyInstance): Promise<void> {
  // A form of any web page can send this type, also to the route of a user's plugin.
  app.removeContentTypeParser('text/plain')
  parseLargeBodies(app)
}

/**
 * Later requests on the same connection wait for a large body, so that a pipelined write does not overtake it. A route
 * with a raw body can pause before it proposes its write, so later requests wait until it has a response.
 */
function parseLargeBodies (app: FastifyInstance): void {
  const newest = new WeakMap<object, Promise<void>>()
  let schedule: ParseScheduler = (_request, parse) => parse()
  app.decorate('scheduleLargeBodies', (scheduler: ParseScheduler) => { schedule = scheduler })
  app.addHook('preValidation', (request, _reply, next) => {
    const { body, raw: { socket } } = request
    const earlier = newest.get(socket)
    const isRaw = Buffer.isBuffer(body) && request.routeOptions.config.plugin === undefined
    const responded = isRaw ? responseOf(request) : undefined
    if (earlier === undefined && !(body instanceof LargeBody) && responded === undefined) return next()
    const own: Promise<void> = Promise.resolve(earlier)
      .then(async () => { if (body instanceof LargeBody) request.body = await schedule(request, () => body.parse()) })
      .then(() => next(), next)
      .then(() => responded)
      .finally(() => { if (newest.get(socket) === own) newest.delete(socket) })
    newest.set(socket, own)
  })
}

/** Reads only the first part of the body, so that the node can respond before the client has sent all of it. */
async function isEmpty (body: Readable): Promise<boolean> {
  const { done } = await body.iterator({ destroyOnReturn: false })[Symbol.asyncIterator]().next()
    .catch((error) => { throw error instanceof Problem ? error : clientLeft() })
  return done === true
}

/** Some clients send a Content-Type with every request, even if the request has no body. */
function isUnused ({ method }: FastifyRequest, body: Buffer): boolean {
  return body.length === 0 && method === 'DELETE'
}

export default fp(json, { name: 'json', fastify: '5.x' })
