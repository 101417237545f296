import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../../model/problem.ts'
import { wrongConsulAddress } from '../../http/consul-address.ts'
import { useBuffers } from '../../http/raw-bodies.ts'
import { getKeys } from './get.ts'
import { tokenOf } from './query.ts'
import { Reader } from './reader.ts'
import { deleteKeys, putKey } from './write.ts'

/** A browser must not run a value as a page, script or style sheet (CVE-2020-25864). */
const browserHeaders = {
  'x-content-type-options': 'nosniff', 'content-security-policy': "default-src 'none'; sandbox", 'cross-origin-resource-policy': 'same-origin',
}

/** Consul documents these routes, so they are not in the OpenAPI document. */
const schema = { hide: true }

/** Serves the key-value API of Consul (docs/operating/consul-api.md). Register it with the prefix /v1. */
async function consulRoutes (app: FastifyInstance): Promise<void> {
  const reader = new Reader(app)
  useBuffers(app, '*')
  app.addHook('onRequest', (request, reply, next) => {
    reply.headers(browserHeaders)
    // A value can have any media type, even one that Fastify would reject as malformed.
    delete request.headers['content-type']
    // Without a type and a length, Fastify would ignore the body of an HTTP/2 request.
    if (request.method === 'PUT') request.headers['content-type'] = 'application/octet-stream'
    if (request.method === 'GET' && /^\/v1\/kv(\?|$)/.test(request.url)) {
      // The location is relative, because a proxy can add a prefix.
      reply.redirect(request.url.replace('/v1/kv', 'kv/'), 301)
      return
    }
    next(request.is404 ? unsupported(request) : foreignPage(request))
  })
  // Only with this handler do requests without a route pass the hook.
  app.setNotFoundHandler((request) => { throw unsupported(request) })

  const read = { role: 'read', tenant: 'visible', tokenOf } as const
  const write = { role: 'write', tenant: 'body', tokenOf } as const
  app.get('/kv/*', { config: read, schema }, (request, reply) => getKeys(reader, request, reply))
  app.put('/kv/*', { config: write, schema }, (request, reply) => putKey(reader, request, reply))
  app.delete('/kv/*', { config: write, schema }, (request, reply) => deleteKeys(reader, request, reply))

  // Health checks call this route without a token. Each node accepts writes, so it reports its own address.
  app.get('/status/leader', { config: { role: 'open' }, schema }, async ({ host }, reply) => (
    reply.type('application/json').send(JSON.stringify(app.raft.status.leader === null ? '' : host))))
  // `consul watch` calls this route to test its connection, and Terraform's provider needs the name of a data center.
  app.get('/agent/self', { config: { role: 'any', tokenOf }, schema }, async () => (
    { Config: { NodeName: app.raft.nodeId, Datacenter: 'dc1' } }))
}

function unsupported ({ method, url }: FastifyRequest): Problem {
  const path = url.split('?', 1)[0]!
  const problem = /^\/v1\/kv(\/|$)/.test(path) ? undefined : wrongConsulAddress(path)
  return problem ?? new Problem('CONSUL_UNSUPPORTED', { feature: `${method} ${path}` })
}

/** Rejects requests from web pages of other origins, without relying on the preflight request of the browser. */
function foreignPage (request: FastifyRequest): Problem | undefined {
  const { origin, 'sec-fetch-site': site } = request.headers
  const isForeign = site === undefined ? origin !== undefined : site !== 'same-origin' && site !== 'none'
  if (!isForeign || request.server.cors.isAllowed(request)) return undefined
  return new Problem('ORIGIN_NOT_ALLOWED', { origin: origin ?? 'unknown' })
}

export default fp(consulRoutes, {
  name: 'api/consul', fastify: '5.x', encapsulate: true, dependencies: ['auth', 'cors', 'feed', 'feed-health', 'problems', 'raft', 'storage', 'writes', 'fairness'],
})
