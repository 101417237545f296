import type { FastifyInstance, FastifyPluginAsync } from 'fastify'
import fp from 'fastify-plugin'
import { noProposals, type PlanSeam } from './plans.ts'
import { noSchemas, type SchemaSeam } from './schemas.ts'
import { plainStreams, type StreamSeam } from './streams.ts'

/** An encapsulated plugin that adds routes. */
interface RouteGroup {
  plugin: FastifyPluginAsync<{ version: string }>
  prefix?: string
}

declare module 'fastify' {
  interface FastifyInstance {
    seams: {
      /** `plugins/api` registers these after the users' plugins, whose hooks must apply to them. */
      readonly routes: RouteGroup[]
      streams: StreamSeam
      plans: PlanSeam
      schemas: SchemaSeam
    }
  }
}

/**
 * The private points at which the store calls a feature. `streams`, `plans` and `schemas` start
 * with the behaviour of the plain store, and one feature replaces each. See docs/decisions/0214.
 */
async function seams (app: FastifyInstance): Promise<void> {
  app.decorate('seams', {
    routes: [], streams: plainStreams, plans: noProposals, schemas: noSchemas,
  })
}

export default fp(seams, { name: 'seams', fastify: '5.x' })
