import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { auditRoute } from './audit.ts'
import { issuerRoutes } from './issuers.ts'
import { loginRoute } from './login.ts'
import { modeRoutes } from './mode.ts'
import { recipientRoutes } from './recipients.ts'
import { ruleRoutes } from './rules.ts'
import { ssoRoutes } from './sso.ts'
import { tokenRoutes } from './tokens.ts'

/** Routes for tokens, rules, issuers, recipients, sign-in and the audit log. */
async function access (app: FastifyInstance): Promise<void> {
  tokenRoutes(app)
  modeRoutes(app)
  ruleRoutes(app)
  issuerRoutes(app)
  recipientRoutes(app)
  ssoRoutes(app)
  loginRoute(app)
  auditRoute(app)
}

export default fp(access, { name: 'api/access', fastify: '5.x', encapsulate: true, dependencies: ['auth', 'replicated-access', 'jwt', 'storage', 'raft'] })
