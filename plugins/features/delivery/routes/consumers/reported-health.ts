/* The schemas of the facts that a process reports about itself. See docs/internals/readiness.md. */
import { Type } from '../../../../../lib/schema-type.ts'
import { readinessStates } from '../../../../../model/consumer.ts'

export const readiness = Type.Optional(Type.Object({
  state: Type.Enum([...readinessStates], {
    description: '`starting` until the probe has passed with the newest values, or until its timeout.',
    examples: ['ready'],
  }),
  reason: Type.Optional(Type.String({
    maxLength: 1000, description: 'The last failure of the probe.', examples: ['status 500'],
  })),
  blocked: Type.Optional(Type.Boolean({
    description: 'Only with `starting`: true if the instance cannot start, and the values are not the cause. A rollout then pauses.',
  })),
}, {
  additionalProperties: false,
  description: 'The result of the readiness probe. Absent without a probe.',
}))

const counter = (description: string, example: number) => Type.Integer({
  minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description, examples: [example],
})

export const requestCounts = (description: string) => Type.Object({
  total: counter('Number of all requests, without probes and scrapes.', 1190),
  failed: counter('Those with a status from 500.', 2),
  refused: counter('Those with a status from 400 to 499.', 14),
  slow: counter('Those that took over a second.', 0),
}, { additionalProperties: false, description })

export const requests = Type.Optional(requestCounts(
  'The requests that the instance has served since its start. A rollout compares them with those of the other instances. If a counter falls, the counting starts again.'))

export const job = Type.Optional(Type.Boolean({
  description: 'True if the instance does its work and ends. No rollout picks it, and no write waits for it.',
}))

export const workload = Type.Optional(Type.Boolean({
  description: 'True if a controller reports for all instances of the program. No rollout picks it. If the reports stop, it counts as missing, and not as failed. Cannot be combined with `job`.',
}))

export const spare = Type.Optional(Type.Boolean({
  description: 'True if a controller reports for an extra instance, which exists only during a trial. A rollout picks it first, and no write waits for it. Cannot be combined with `job` or `workload`.',
}))
