import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import consumers from './consumers/index.ts'
import proposals from './proposals/index.ts'
import rollouts from './rollouts/index.ts'
import consumerRoutes from './routes/consumers/index.ts'
import healthCheckTestRoute from './routes/health-check-test.ts'
import proposalRoutes from './routes/proposals/index.ts'
import protectionRoutes from './routes/protection/index.ts'
import tenantRolloutsRoute from './routes/tenant-rollouts.ts'
import deliverySeams from './seams.ts'
import trials from './trials/index.ts'

/** Knows which instances run with a change, and tries changes before they are stored. */
async function delivery (app: FastifyInstance): Promise<void> {
  await app.register(consumers)
  await app.register(proposals)
  await app.register(trials)
  await app.register(rollouts)
  await app.register(deliverySeams)

  app.seams.routes.push(
    { plugin: tenantRolloutsRoute },
    { plugin: proposalRoutes },
    { plugin: protectionRoutes },
    { plugin: healthCheckTestRoute },
    { plugin: consumerRoutes }
  )
}

export default fp(delivery, { name: 'delivery', fastify: '5.x', dependencies: ['seams'] })
