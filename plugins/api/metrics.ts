import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { anonymous } from '../auth/credentials/principal.ts'

async function metricsRoute (app: FastifyInstance): Promise<void> {
  const { registry, namingRegistry } = app.metrics
  app.get('/metrics', {
    config: { role: 'metrics' },
    logLevel: 'warn',
    schema: {
      operationId: 'getMetrics',
      tags: ['health'],
      summary: 'Get Prometheus metrics',
      description: 'Returns the metrics of this node in the Prometheus text format. The metrics that name tenants require the role `read` on all tenants, or a role `metrics` that does not come from the rights of anonymous callers.',
      produces: ['text/plain'],
      response: {
        200: {
          type: 'string',
          description: 'Metrics in the Prometheus text format.',
          examples: ['# HELP changewell_http_connections Open connections\n# TYPE changewell_http_connections gauge\nchangewell_http_connections 3\n'],
        },
      },
    },
  }, async (request, reply) => {
    const principal = request.caller?.principal ?? anonymous
    const seesNames = app.access.of(request).seesAll || app.access.permissions.hasOwnMetrics(principal)
    const registries = seesNames ? [registry, namingRegistry] : [registry]
    const texts = await Promise.all(registries.map((each) => each.metrics()))
    return reply.type(registry.contentType).send(texts.join('\n'))
  })
}

export default fp(metricsRoute, { name: 'api/metrics', fastify: '5.x', encapsulate: true, dependencies: ['metrics', 'auth'] })
