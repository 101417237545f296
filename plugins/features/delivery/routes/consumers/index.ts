import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { consumerStates, type ConsumerList } from '../../../../../model/consumer.ts'
import { Type } from '../../../../../lib/schema-type.ts'
import { lagMax } from '../../consumers/backlog.ts'
import { consumerHeader, problems, tenantParams } from '../../../../http/route-schemas.ts'
import { acceptReport, newestRevisionIn } from './accept-report.ts'
import { failingProgramsRoute } from './failing-programs.ts'
import { fastReports } from './fast-reports.ts'
import { reachRevision } from './reach-revision.ts'
import { example, report, reported, revision } from './report-schema.ts'
import { verdictRoute } from './verdict.ts'

const accepted = Type.Object({
  reportSeconds: Type.Integer({ description: 'Report again after this time, and after each applied write. An instance that misses three reports is silent.' }),
}, { examples: [{ reportSeconds: 5 }] })

const limit = Type.Optional(Type.Integer({ minimum: 0, maximum: 100_000, description: 'Maximum number of listed instances. The default is 1000.', examples: [100] }))

const listQuery = Type.Object({
  descendants: Type.Optional(Type.Boolean({ description: 'Also lists the instances of child tenants.', examples: [true] })),
  since: Type.Optional(revision('Lists only instances that the changes after this revision concern. Their state is then about these changes.')),
  until: Type.Optional(revision('Ignores later changes. With `since`, selects one write.')),
  limit,
}, { additionalProperties: false })

export const list = Type.Object({
  consumers: Type.Array(Type.Object({
    tenant: Type.String({ description: 'Name of the tenant.' }),
    tenantId: Type.Optional(Type.String({ description: 'Id of the tenant.' })),
    ...reported,
    identity: Type.Optional(Type.String({ description: 'Identity of the instance. Absent for anonymous callers.' })),
    trials: Type.Optional(Type.Array(Type.Integer(), { description: 'Ids of the rollouts whose values the instance runs with before their last write.' })),
    state: Type.Enum([...consumerStates], { description: '`late` if the lag is above 0, `silent` if the instance has missed three reports or has lost its stream, and `failed` if it has ended because of an error. With `since`, `rejected` means that the selected changes caused the rejection.' }),
    lag: Type.Integer({ description: `Number of changes that concern the instance, and that it has not applied. At most ${lagMax}, and 0 for a job or an extra pod.` }),
    lagSeconds: Type.Integer({ description: 'Age of the oldest of these changes.' }),
    reportedAt: Type.String({ format: 'date-time', description: 'Time of the last report.' }),
    ageSeconds: Type.Optional(Type.Number({ description: 'Age of the last report.' })),
    silentSeconds: Type.Optional(Type.Number({ description: 'Time since the instance has fallen silent. Absent with `revoked`.' })),
    revoked: Type.Optional(Type.Boolean({ description: 'True if the instance is silent because its credentials can no longer read the tenant.' })),
    causedByWrite: Type.Optional(Type.Boolean({ description: 'Only with `since`: true if the selected changes caused the rejection or the failure.' })),
    replaced: Type.Optional(Type.Boolean({ description: 'Only with `since`: true if the instance has applied later changes, and a value of the selected changes has been replaced. It may never have used this value.' })),
  }), { description: 'Sorted in the order of `conditions`, with problems first, and then by name. Omits idle extra pods. With `since` or `until`, omits all extra pods, and the jobs that run with earlier values.' }),
  counts: Type.Object({
    rejected: Type.Integer(),
    late: Type.Integer(),
    silent: Type.Integer(),
    current: Type.Integer(),
    failed: Type.Integer(),
  }, {
    description: 'Number of instances in each state, including those beyond `limit`.',
  }),
  conditions: Type.Optional(Type.Object({
    failed: Type.Integer(),
    rejected: Type.Integer(),
    unready: Type.Integer(),
    late: Type.Integer(),
    silent: Type.Integer(),
    starting: Type.Integer(),
    current: Type.Integer(),
  }, {
    description: 'Like `counts`, but a late or current instance whose probe does not pass counts as `unready` or `starting` instead. Nodes up to 0.4.0 omit this field.',
  })),
  unreachable: Type.Array(Type.String(), { description: 'Nodes that did not respond, while instances of theirs have not appeared at another node.' }),
  restarted: Type.Optional(Type.Array(Type.String(), { description: 'Nodes that have just restarted, while instances of theirs have not returned.' })),
  busy: Type.Optional(Type.Array(Type.String(), { description: 'Always empty since release 0.4.0.' })),
  full: Type.Optional(Type.Array(Type.String(), { description: 'Nodes that had no room for a report.' })),
  incompleteSeconds: Type.Integer({ description: 'Above 0 if nodes have restarted or are full: the time until their instances have reported again.' }),
}, {
  examples: [{
    consumers: [{ tenant: 'acme', ...example, inherit: false, state: 'current', lag: 0, lagSeconds: 0, reportedAt: '2026-11-23T21:45:10.057Z' }],
    counts: { rejected: 0, late: 0, silent: 0, current: 1, failed: 0 },
    conditions: { failed: 0, rejected: 0, unready: 0, late: 0, silent: 0, starting: 0, current: 1 },
    unreachable: [],
    restarted: [],
    busy: [],
    full: [],
    incompleteSeconds: 0,
  }],
})

/** A report can name a revision that the consumer has read from another node. */
const catchUpSeconds = 1

async function consumerRoutes (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { config, consumers, database } = app
  verdictRoute(app)
  failingProgramsRoute(app)

  app.post('/tenants/:tenant/consumers', {
    config: { role: 'read', tenant: 'path' },
    logLevel: 'warn',
    schema: {
      operationId: 'reportConsumer',
      summary: 'Report an applied revision',
      description: 'Records which revision a program has applied or rejected. The node keeps the report in memory, so the request needs no leader and creates no revision. A revision that does not exist is refused.',
      tags: ['changes'],
      params: tenantParams(),
      headers: Type.Object(consumerHeader),
      body: report,
      response: { 200: accepted, ...problems },
    },
  }, async (request, reply) => {
    // The report would confirm or reject writes in advance.
    await reachRevision(reply, newestRevisionIn(request.body), catchUpSeconds)
    const reportSeconds = acceptReport(app, request, database.catalog.existingTenant(request.params.tenant))
    app.allowFastPath(request, fastReports, { headers: ['changewell-consumer'] })
    return { reportSeconds }
  })

  app.get('/tenants/:tenant/consumers', {
    config: { role: 'read', tenant: 'path' },
    schema: {
      operationId: 'listConsumers',
      summary: 'List instances',
      description: 'Asks all nodes which programs read the tenant, and which revision each of them has applied.',
      tags: ['changes'],
      params: tenantParams(),
      querystring: listQuery,
      response: { 200: list, ...problems },
    },
  }, async (request, reply) => {
    const { descendants = false, since, until, limit = 1000 } = request.query
    // A node that lacks the write would find no consumer that it concerns.
    await reachRevision(reply, until ?? since ?? 0, config.leaderWaitSeconds)
    const { id } = database.catalog.existingTenant(request.params.tenant)
    const includes = (tenant: number): boolean => descendants || tenant === id
    return visiblePart(request, await consumers.list(request.owner, { tenant: id, includes, since, until }), limit)
  })

  app.get('/consumers', {
    config: { role: 'read', tenant: 'visible' },
    schema: {
      operationId: 'listAllConsumers',
      summary: 'List the instances of all tenants',
      description: 'Lists the instances of all tenants that the caller can read.',
      tags: ['changes'],
      querystring: Type.Object({ limit }, { additionalProperties: false }),
      response: { 200: list, ...problems },
    },
  }, async (request) => {
    const includes = (id: number): boolean => {
      const tenant = database.catalog.tenantById(id)
      return tenant !== null && app.access.of(request).can('read', tenant.name)
    }
    const found = await consumers.list(request.owner, { tenant: 0, includes })
    return visiblePart(request, found, request.query.limit ?? 1000)
  })

  /** A tenant may have been renamed during the wait for the other nodes. */
  function visiblePart (request: FastifyRequest, found: ConsumerList, limit: number): ConsumerList {
    const access = app.access.of(request)
    return { ...found, consumers: found.consumers.slice(0, limit).filter(({ tenant }) => access.can('read', tenant)) }
  }
}

export default fp(consumerRoutes, {
  name: 'api/consumers', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'feed', 'feed-health', 'auth', 'consumers', 'fairness', 'fast-path', 'tls', 'metrics'],
})
