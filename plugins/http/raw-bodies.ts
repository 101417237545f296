import type { FastifyInstance, FastifyRequest } from 'fastify'
import { Problem } from '../../model/problem.ts'
import { assertPlainUtf8 } from './checks.ts'

const responseListeners = new WeakMap<FastifyRequest, () => void>()

/**
 * Gives the routes of an encapsulated plugin their bodies as buffers. Rejects other media types, other charsets than
 * UTF-8, and compressed bodies. Do not use this for POST: a form of any web page can send `text/plain` with POST.
 */
export function useRawBodies (app: FastifyInstance, types: readonly string[]): void {
  useBuffers(app, [...types])
  // An async hook would let a pipelined request overtake this one.
  app.addHook('preParsing', (request, _reply, _payload, next) => {
    if (request.method === 'GET' || request.method === 'HEAD') return next()
    const supported = [...types]
    if (!types.includes(mediaTypeOf(request))) {
      throw new Problem('UNSUPPORTED_MEDIA_TYPE', { mediaType: request.headers['content-type'] ?? 'none', supported })
    }
    assertPlainUtf8(request, { supported })
    next()
  })
}

/** Gives the routes of an encapsulated plugin their bodies as buffers, without checks. `*` accepts all types. */
export function useBuffers (app: FastifyInstance, types: string[] | '*'): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser(types, { parseAs: 'buffer' }, (_request, body, done) => done(null, body))
  app.addHook('onSend', (request, _reply, _payload, next) => {
    responseListeners.get(request)?.()
    next()
  })
}

/** Resolves when a request with a raw body has a response, even if earlier responses still delay its transmission. */
export function responseOf (request: FastifyRequest): Promise<void> {
  return new Promise((resolve) => { responseListeners.set(request, resolve) })
}

/** Returns the `Content-Type` in lower case and without parameters. */
export function mediaTypeOf ({ headers }: FastifyRequest): string {
  return (headers['content-type'] ?? '').split(';', 1)[0]!.trim().toLowerCase()
}
