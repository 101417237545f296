import type { FastifyInstance } from 'fastify'
import type { Response } from 'light-my-request'
import { Problem } from '../../model/problem.ts'
import type { Principal } from '../auth/credentials/principal.ts'
import type { Caller } from './interface.ts'

export interface Sender {
  principal: Principal
  remoteAddress?: string
  headers?: Record<string, string>
  signal?: AbortSignal
}

/** Returns `call` of the interface. Its requests pass the same routes and limits as all others. */
export function callAs (app: FastifyInstance, { principal, ...options }: Sender): Caller['call'] {
  return async (method, path, body, headers) => {
    if (!app.extensions.isListening) {
      if (app.extensions.closing.aborted) throw new Error('the node is closed')
      throw new Error('the API is not available before the node listens. ' +
        'Call it in a route, a check, whileLeader or an onListen hook.')
    }
    if (!/^\/[!-~]*$/.test(path) || path.includes('#')) {
      throw new TypeError('the path of a call must start with /, and needs encodeURIComponent')
    }
    if (/event-stream|ndjson/.test(headers?.accept ?? headers?.Accept ?? '')) {
      throw new TypeError('a call cannot read a stream; use app.changewell.changes')
    }
    const { inject } = (await import('light-my-request')).default
    const response = await inject((request, reply) => {
      // Expensive routes skip their work after the client has left.
      reply.once('close', () => Object.assign(request.socket, { destroyed: true }))
      // The library would resolve the segment `..`, which a caller can send as a name.
      app.routing(Object.assign(request, { principal, url: path }), reply)
    }, {
      ...options,
      method,
      url: '/',
      headers: {
        ...body !== undefined && { 'content-type': 'application/json' },
        ...options.headers,
        ...headers,
      },
      payload: Buffer.isBuffer(body) ? body : JSON.stringify(body),
    })
    if (response.statusCode >= 400) throw errorOf(response)
    return bodyOf(response) as never
  }
}

/** Returns true for the errors of calls that a later attempt may not get. */
export function isTemporary (error: unknown): boolean {
  return error instanceof Problem && [429, 503].includes(Reflect.get(error, 'statusCode'))
}

function bodyOf ({ headers, body, rawPayload }: Response): unknown {
  const type = String(headers['content-type'])
  if (body === '') return undefined
  if (/[/+]json(;|$)/.test(type)) return JSON.parse(body)
  return type.startsWith('text/') ? body : rawPayload
}

/** A route that does not catch the error responds with the same problem. */
function errorOf ({ statusCode, headers, body }: Response): Error {
  const isProblem = headers['content-type'] === 'application/problem+json' && body !== ''
  if (!isProblem) return Object.assign(new Error(body), { statusCode })
  const { type, title, detail, code, instance, pointer, ...params } = JSON.parse(body)
  return Object.assign(new Problem(code, params, { pointer }), { statusCode, message: detail })
}
