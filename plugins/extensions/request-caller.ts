import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { anonymous } from '../auth/credentials/principal.ts'
import { clientLeft } from '../http/problems/client-left.ts'
import { callAs } from './call-api.ts'
import type { Caller } from './interface.ts'

const responseKey = Symbol('response')

/** Adds `request.changewell`. */
export function addRequestCaller (app: FastifyInstance): void {
  app.decorateRequest(responseKey, null)
  app.addHook('onRequest', (request, reply, next) => {
    Reflect.set(request, responseKey, reply.raw)
    next()
  })
  app.decorateRequest('changewell', {
    getter (this: FastifyRequest): Caller {
      const { identity } = app.access.of(this)
      return { identity, call: (...call) => callFor(app, this, ...call) }
    },
  })
}

/** A read ends when the client leaves. A write continues, because the plugin needs its outcome. */
async function callFor<Body> (
  app: FastifyInstance, request: FastifyRequest, ...call: Parameters<Caller['call']>
): Promise<Body> {
  const { caller, id, ip, host, protocol, traceparent } = request
  const response: FastifyReply['raw'] | null = Reflect.get(request, responseKey)
  const left = new AbortController()
  const onClose = (): void => { if (!response!.writableEnded) left.abort() }
  const [method] = call
  if (method === 'GET') response?.setMaxListeners(0).once('close', onClose)
  const headers = {
    'x-request-id': id,
    ...traceparent !== null && { traceparent },
    // An open route has not passed the check against DNS rebinding.
    ...caller === null && protocol === 'http' && { host },
  }
  const principal = caller?.principal ?? anonymous
  const send = callAs(app, { principal, remoteAddress: ip, headers, signal: left.signal })
  try {
    return await send(...call)
  } catch (error) {
    throw left.signal.aborted ? clientLeft() : error
  } finally {
    response?.off('close', onClose)
  }
}
