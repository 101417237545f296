import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { Static, TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../../lib/schema-type.ts'
import type { HealthCheck, HealthTarget } from '../../../../model/rollout-record.ts'
import { problems } from '../../../http/route-schemas.ts'
import { ask, noResult, type Answer } from '../rollouts/health-check.ts'
import { healthRequests, PlaceholderError } from '../rollouts/health-urls.ts'
import { checkHealthCheck, healthCheck } from '../../../api/cluster/rollout-settings.ts'

const errorLengthMax = 200

const exampleTarget: HealthTarget = { ring: 'example', tenant: 'example', programs: new Map([['example', ['example:1:12345678']]]) }

const body = Type.Object(healthCheck.properties, {
  additionalProperties: false,
  // The placeholder fails validation, so the example calls no server.
  examples: [{ name: 'errors', type: 'prometheus', url: 'https://<host>/api/v1/query?query=vector(1)' }],
})

export const healthCheckTest = Type.Object({
  result: Type.Enum(['good', 'failed', 'unknown'], { description: 'In a rollout, `failed` aborts and `unknown` pauses.' }),
  reason: Type.Optional(Type.String({ description: `Reason for a result that is not good. It can quote ${errorLengthMax} characters of an error from Prometheus.` })),
  cause: Type.Optional(Type.Enum(['invalid', 'unreachable', 'credentials', 'no-data', 'response'], {
    description: 'Cause of an unknown result. `invalid`: the query or a placeholder is wrong. `unreachable`: no response. `credentials`: status 401 or 403. `no-data`: the server knows nothing about the example names. `response`: any other response.',
  })),
}, { examples: [{ result: 'unknown', reason: 'the query has no result', cause: 'no-data' }] })

type HealthCheckTest = Static<typeof healthCheckTest>

/** The command line can have another network than the nodes, so a node makes the call. */
async function healthCheckTestRoute (instance: FastifyInstance): Promise<void> {
  const closing = new AbortController()
  instance.addHook('preClose', async () => closing.abort())
  instance.withTypeProvider<TypeBoxTypeProvider>().post('/cluster/health-checks/test', {
    config: { role: 'admin' },
    schema: {
      operationId: 'testHealthCheck',
      summary: 'Test a health check',
      description: 'Calls a health check once from this node, with example names for its placeholders. Stores nothing. The status is 400 if the settings would refuse the check, as in the example.',
      tags: ['cluster'],
      body,
      response: { 200: healthCheckTest, ...problems },
    },
  }, async ({ body: check }) => {
    checkHealthCheck(check, '')
    return await test(check, closing.signal)
  })
}

async function test (check: HealthCheck, signal: AbortSignal): Promise<HealthCheckTest> {
  let url: string
  try {
    url = healthRequests(check, exampleTarget)[0]!.url
  } catch (error) {
    if (!(error instanceof PlaceholderError)) throw error
    return { result: 'unknown', reason: `the URL ${error.message}`, cause: 'invalid' }
  }
  const answer = await ask(check, url, signal)
  const { health } = answer
  if (health.result !== 'unknown') return health
  const error = errorOf(answer)
  return { ...health, ...error !== undefined && { reason: `${health.reason}: ${error}` }, cause: causeOf(check, answer) }
}

function causeOf (check: HealthCheck, { status, body, health }: Answer): NonNullable<HealthCheckTest['cause']> {
  if (status === undefined) return 'unreachable'
  if (status === 401 || status === 403) return 'credentials'
  if (status === 400 && body?.errorType === 'bad_data') return 'invalid'
  if (check.type === 'http') return status === 404 && /\{|%7b/i.test(check.url) ? 'no-data' : 'response'
  return 'reason' in health && health.reason === noResult ? 'no-data' : 'response'
}

/** The route must not be a proxy into the network of the nodes, so it quotes only errors from Prometheus. */
function errorOf ({ body }: Answer): string | undefined {
  if (body?.status !== 'error' || typeof body.errorType !== 'string' || typeof body.error !== 'string') return undefined
  return body.error.slice(0, errorLengthMax).replace(/[\p{Cc}\p{Cs}]/gu, ' ')
}

export default fp(healthCheckTestRoute, {
  name: 'api/health-check-test', fastify: '5.x', encapsulate: true, dependencies: ['auth'],
})
