import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { auditRoute } from './audit.ts'
import { ruleRoutes } from './rules.ts'
import { tokenRoutes } from './tokens.ts'

/** Routes for tokens, rules and the audit log. */
async function access (app: FastifyInstance): Promise<void> {
  tokenRoutes(app)
  ruleRoutes(app)
  auditRoute(app)
}

export default fp(access, { name: 'api/access', fastify: '5.x', encapsulate: true, dependencies: ['auth', 'replicated-access', 'storage', 'raft'] })
