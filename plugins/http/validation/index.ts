import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { Problem } from '../../../model/problem.ts'
import { buildSerializerCompiler, buildValidatorCompiler } from './compilers.ts'

const noQuery = { type: 'object', properties: {}, additionalProperties: false }

/** Validates the requests to the routes of an instance, and rejects unknown fields. Also serializes responses. */
export function useStrictSchemas (app: FastifyInstance): void {
  app.setValidatorCompiler(buildValidatorCompiler())
  app.setSerializerCompiler(buildSerializerCompiler())
  // A route without a query schema rejects all query parameters. Ignoring the parameters would hide mistakes.
  app.addHook('onRoute', ({ schema }) => {
    if (schema !== undefined && schema.hide !== true) schema.querystring ??= noQuery
  })
}

async function validation (app: FastifyInstance): Promise<void> {
  app.addHook('onRequest', ({ raw }, _reply, next) => next(queryProblem(raw.url!)))
}

/** Rejects a query with malformed percent-encoding. Fastify would use the encoded text as the parameter value. */
function queryProblem (url: string): Problem | undefined {
  const from = url.indexOf('?')
  if (from === -1 || !url.includes('%', from)) return undefined
  try {
    decodeURIComponent(url.slice(from + 1))
    return undefined
  } catch {
    return new Problem('BAD_REQUEST', { reason: 'the query string is not valid percent-encoded UTF-8' })
  }
}

export default fp(validation, { name: 'validation', fastify: '5.x', dependencies: ['problems'] })
