import { validateReference } from '../../../model/names.ts'
import { Problem } from '../../../model/problem.ts'
import type { HealthCheck } from '../../../model/rollout-record.ts'
import { Type } from '../../../lib/schema-type.ts'
import type { Settings } from '../../../model/types.ts'
import { checkFault } from '../../http/checks.ts'
import { referenceLimits } from '../../http/limits.ts'
import { checkName, stageRequests } from '../submission.ts'
import { checkEndpoint, webhook } from './webhooks.ts'

const { headers, timeoutMs } = webhook.properties

export const healthCheck = Type.Object({
  name: { ...checkName, description: 'Unique name, by which a stage refers to the check.' },
  url: Type.String({
    maxLength: 2048,
    description: 'URL that the leader gets while a stage bakes. `{ring}` stands for the stage, `{tenant}` for its tenant, and `{name}` for each program. `{instances}` and `{hosts}` are regular expressions for the instances that have the values, and for their hosts. Without `allowHttp`, the URL must use https, or http with a loopback address.',
    limits: () => ({ pattern: '^https?://' }),
  }),
  allowHttp: Type.Optional(Type.Boolean({ description: 'True allows plain HTTP to any host. The headers and the result are then not encrypted. Requires cluster version 4.' })),
  type: Type.Enum(['http', 'prometheus'], {
    default: 'http',
    description: '`http`: 2xx is good, and 500 and 503 are failures. `prometheus`: the URL is an instant query; 1 in all samples is good, and a 0 is a failure. Everything else pauses the rollout.',
  }),
  headers,
  timeoutMs,
}, { additionalProperties: false })

export const healthChecks = Type.Optional(Type.Array(healthCheck, {
  maxItems: 100, description: 'Health checks for the stages of rollouts. An update replaces the whole list. Requires cluster version 3.',
}))

export const defaultStages = Type.Optional(Type.Array(Type.Object({
  tenant: Type.String({ description: 'Name or id of the tenant. An id remains valid after a rename.', limits: referenceLimits }),
  stages: { ...stageRequests, minItems: 1 },
}, { additionalProperties: false }), {
  maxItems: 1000,
  description: 'The stages of proposals that reach a tenant or a descendant, and name no stages. Unlike a protection, they refuse no write. An update replaces the whole list. Requires cluster version 3.',
}))

/** @throws Problem INVALID_FIELD */
export function checkRolloutSettings (
  { healthChecks: checks = [], defaultStages: defaults = [] }: Partial<Settings>
): void {
  assertUnique(checks.map(({ name }) => name), (at) => `/healthChecks/${at}/name`)
  assertUnique(defaults.map(({ tenant }) => tenant), (at) => `/defaultStages/${at}/tenant`)
  for (const [at, check] of checks.entries()) checkHealthCheck(check, `/healthChecks/${at}`)
  for (const [at, { tenant, stages }] of defaults.entries()) {
    checkFault(validateReference(tenant), `/defaultStages/${at}/tenant`)
    assertUnique(stages.map(({ ring }) => ring), (stage) => `/defaultStages/${at}/stages/${stage}/ring`)
  }
}

/** Without its health check, a protection would refuse every write. */
export function assertChecksStay ({ protections = [] }: Settings, { healthChecks: checks }: Partial<Settings>): void {
  const names = new Set(checks?.map(({ name }) => name))
  for (const { tenant, stages } of checks === undefined ? [] : protections) {
    const lost = stages.find(({ check }) => check !== undefined && !names.has(check))
    if (lost !== undefined) checkFault(`must keep the check ${lost.check}, because the protection of ${tenant} uses it`, '/healthChecks')
  }
}

/** @throws Problem INVALID_FIELD */
export function checkHealthCheck (check: HealthCheck, pointer: string): void {
  checkEndpoint(check, pointer, check.allowHttp)
  // The name of a tenant or a program must not decide which host gets the headers.
  if (/[{%]/.test(new URL(check.url).host)) checkFault('can have {ring} and other placeholders only in its path and query', `${pointer}/url`)
}

function assertUnique (names: string[], fieldOf: (at: number) => string): void {
  const at = names.findIndex((name, place) => names.indexOf(name) < place)
  if (at !== -1) throw new Problem('INVALID_FIELD', { field: fieldOf(at), reason: 'is already in the list' })
}
