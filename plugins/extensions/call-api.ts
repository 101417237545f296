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
      throw new Error('the API is not available before the node listens. ' +
        'Call it in a route, a check, whileLeader or an onListen hook.')
    }
    if (!/^\/[!-~]*$/.test(path) || path.includes('#')) {
      throw new TypeError('the path of a call must start with /, and needs encodeURIComponent')
    }
    const { inject } = (await import('light-my-request')).default
    const response = await inject((request, reply) => {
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
    const isJson = /[/+]json(;|$)/.test(String(response.headers['content-type']))
    return isJson && response.body !== '' ? response.json() : response.body as never
  }
}

/** A route that does not catch the error responds with the same problem. */
function errorOf ({ statusCode, headers, body }: Response): Error {
  const isProblem = headers['content-type'] === 'application/problem+json'
  if (!isProblem) return Object.assign(new Error(body), { statusCode })
  const { type, title, detail, code, instance, pointer, ...params } = JSON.parse(body)
  return Object.assign(new Problem(code, params, { pointer }), { statusCode, message: detail })
}
