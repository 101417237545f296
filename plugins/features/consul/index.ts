import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import routes from './routes.ts'

/** Lets existing tools for Consul read and write the keys of one tenant. */
async function consul (app: FastifyInstance): Promise<void> {
  app.seams.routes.push({ plugin: routes, prefix: '/v1' })
}

export default fp(consul, { name: 'consul', fastify: '5.x', dependencies: ['seams'] })
