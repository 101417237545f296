import type { FastifyRequest } from 'fastify'
import { Problem } from '../../model/problem.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    /** True for routes that accept the bearer token from a cookie. */
    acceptsCookie?: boolean
    /** Returns a bearer token that the clients of a route send in another place than the `Authorization` header. */
    tokenOf?: (request: FastifyRequest) => string | undefined
  }
}

/** The browser must open the `EventSource` within this time. An open stream does not need the cookie. */
const maxAgeSeconds = 60

/**
 * Returns a `Set-Cookie` header with the bearer token of the request, because an `EventSource` cannot send an
 * `Authorization` header. The cookie has no `Path`. Behind a proxy with a path prefix, the browser therefore sends the
 * cookie only to paths with this prefix.
 *
 * @throws Problem INVALID_FIELD without a bearer token
 */
export function feedCookie ({ headers }: FastifyRequest): string {
  const token = /^Bearer +([\w.~+/-]+=*) *$/i.exec(headers.authorization ?? '')?.[1]
  if (token !== undefined) return `changewell-token=${token}; Max-Age=${maxAgeSeconds}; HttpOnly; Secure; SameSite=Strict`
  throw new Problem('INVALID_FIELD', { field: 'cookie', reason: 'requires a bearer token in the Authorization header' })
}

/**
 * Returns the `Authorization` header of a request. If a feed request has no such header, returns the token from the
 * cookie.
 */
export function authorizationOf (request: FastifyRequest): string | undefined {
  const { method, headers, routeOptions: { config } } = request
  const ownToken = config.tokenOf?.(request)
  if (ownToken !== undefined) return `Bearer ${ownToken}`
  const { authorization, cookie } = headers
  if (authorization !== undefined || cookie === undefined) return authorization
  if (method !== 'GET' || config.acceptsCookie !== true) return undefined
  const token = /(?:^|; *)changewell-token=([^;]+)/.exec(cookie)?.[1]
  return token === undefined ? undefined : `Bearer ${token}`
}
