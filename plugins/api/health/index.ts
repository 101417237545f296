import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { Static } from 'typebox'
import { Type } from '../../../lib/schema-type.ts'
import { Problem } from '../../../model/problem.ts'
import { isFallback } from './fallback.ts'
import { Health, healthOf } from './report.ts'

const Drain = Type.Object(
  { up: Type.Boolean({ description: '`false` takes the node out of service, and `true` puts it back into service.' }) },
  { additionalProperties: false, examples: [{ up: true }] })

// A header, because earlier releases refuse unknown parameters, and one manifest must fit all images.
const readyHeaders = Type.Object({
  'changewell-fallback': Type.Optional(Type.Enum(['true', 'false'], {
    description: '`true` also returns 200 if the node only lacks a leader, and fewer than half of the voters are ready elsewhere. The node then serves local reads and feeds. This needs a discovery provider that knows the ready nodes, such as `kubernetes`.',
    examples: ['true'],
  })),
})

const tags = ['health']
const ok = Type.Object({ status: Type.Literal('ok') }, { examples: [{ status: 'ok' }] })

/** Monitoring calls these routes every few seconds, so successful requests are not logged. */
async function health (app: FastifyInstance, { version }: { version: string }): Promise<void> {
  const { readiness } = app
  const quiet = { logLevel: 'warn' as const }

  app.get('/livez', {
    ...quiet,
    config: { role: 'open' },
    schema: {
      operationId: 'getLiveness',
      tags,
      summary: 'Check liveness',
      description: 'Returns 200 while the process responds. Use it as a liveness probe.',
      response: { 200: ok },
    },
  }, async () => ({ status: 'ok' }))

  app.get<{ Headers: Static<typeof readyHeaders> }>('/readyz', {
    ...quiet,
    config: { role: 'open' },
    schema: {
      operationId: 'getReadiness',
      tags,
      summary: 'Check readiness',
      description: 'Returns 200 if the node can serve requests, and 503 with the reason if it cannot. Use it as a readiness probe.',
      headers: readyHeaders,
      response: { 200: ok },
    },
  }, async (request) => {
    if (readiness.draining !== null) throw new Problem('DRAINING', { reason: readiness.draining })
    const reasons = readiness.reasons()
    const allowsFallback = request.headers['changewell-fallback'] === 'true'
    if (reasons.length === 0 || (allowsFallback && await isFallback(app))) return { status: 'ok' }
    throw new Problem('NOT_READY', { reason: reasons.join('; ') })
  })

  app.get('/health', {
    ...quiet,
    config: { role: 'open' },
    schema: {
      operationId: 'getHealth',
      tags,
      summary: 'Get node health',
      description: 'Returns the status, version and uptime of this node, and the result of each check. The status code is always 200.',
      response: { 200: Health },
    },
  }, async () => healthOf(app, version))

  app.put<{ Body: Static<typeof Drain> }>('/health', {
    ...quiet,
    config: { role: 'admin' },
    schema: {
      operationId: 'setService',
      tags,
      summary: 'Drain or restore a node',
      description: 'Takes this node out of service before maintenance, or returns it to service. `/readyz` returns 503 while the node is drained, so load balancers stop sending requests. The node ends its streams if another node accepts readers, and still serves other requests.',
      body: Drain,
      response: { 200: Health },
    },
  }, async (request) => {
    if (request.body.up) readiness.undrain()
    else readiness.drain('an operator drained the node')
    app.log.info(request.body.up ? 'node put back in service' : 'node taken out of service')
    return healthOf(app, version)
  })
}

export default fp(health, { name: 'api/health', fastify: '5.x', encapsulate: true, dependencies: ['readiness', 'storage', 'raft', 'discovery'] })
