import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../../../lib/schema-type.ts'
import { collectionBytesMax } from '../../../../../model/names.ts'
import { Problem } from '../../../../../model/problem.ts'
import { baselinesMax, verdictCauses, verdictResults } from '../../../../../model/verdict/types.ts'
import { readChange } from '../../../../../storage/read/history.ts'
import { timestampOf } from '../../../../../storage/rows/change.ts'
import { scopeOf } from '../../consumers/inquiries.ts'
import { problems } from '../../../../http/route-schemas.ts'
import { reachRevision } from './reach-revision.ts'

const integer = (description: string) => Type.Integer({
  minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description, examples: [1],
})
const seconds = (description: string) => (
  Type.Optional(Type.Number({ minimum: 0, maximum: 1e9, description, examples: [60] })))

const habits = Type.Array(Type.Object({
  program: Type.String({ maxLength: 300, examples: ['1 checkout'] }),
  lifeMs: Type.Optional(Type.Number({ minimum: 0, examples: [60_000] })),
  saysGoodbye: Type.Optional(Type.Boolean()),
  unwell: Type.Integer({ minimum: 0, examples: [0] }),
}, { additionalProperties: false }), {
  maxItems: baselinesMax,
  description: 'How the programs ended before the write. Send the value of the last response with the next request, because nodes forget old instances.',
})

const body = Type.Object({
  tenants: Type.Array(Type.String({ minLength: 1, examples: ['acme'] }), {
    minItems: 1, maxItems: 10_000, description: 'Names or ids of the changed tenants. Their descendants are included.',
  }),
  since: integer('The revision before the write. At most `until`. If they are equal, the instances must have all changes so far.'),
  until: integer('The last revision of the write.'),
  collection: Type.Optional(Type.String({ minLength: 1, maxLength: collectionBytesMax, description: 'Ignores instances that do not read this collection.' })),
  bakeSeconds: seconds('Time for which the instances must run with the values. The default is 0. Requires `watchedSeconds`.'),
  watchedSeconds: seconds('Time since the first good verdict without `bakeSeconds`.'),
  waitedSeconds: seconds('Time since your first request. It replaces the age of a write that is not in the history.'),
  minConsumers: Type.Optional(integer('The verdict is good only if this many instances run with the values.')),
  strict: Type.Optional(Type.Boolean({ description: 'True tolerates no instance that is lost or unwell.' })),
  habits: Type.Optional(habits),
}, { additionalProperties: false, examples: [{ tenants: ['acme'], since: 0, until: 1 }] })

const findings = (description: string) => Type.Object({
  count: Type.Integer(),
  instances: Type.Array(Type.Object({
    tenant: Type.String(), name: Type.String(), instance: Type.String(), problem: Type.String(),
  }), { description: 'The first 20.' }),
}, { description })

const none = { count: 0, instances: [] }

const verdict = Type.Object({
  result: Type.Enum([...verdictResults], { description: 'While it is `unknown`, ask again until your deadline.' }),
  cause: Type.Optional(Type.String({
    description: `Why the result is not good: ${verdictCauses.map((cause) => `\`${cause}\``).join(', ')}. Later releases can add causes.`,
  })),
  summary: Type.String({ description: 'The known facts, in one sentence.' }),
  running: Type.Integer({ description: 'Number of instances that run with the values.' }),
  expected: Type.Integer({ description: 'Number of instances that count.' }),
  suspects: findings('The instances behind `cause`.'),
  ended: findings('The instances that have ended since the write.'),
  ignored: findings('The instances that do not count, because another problem is known.'),
  gaps: Type.Array(Type.String(), { description: 'One sentence for each reason why unknown instances can exist.' }),
  isReturning: Type.Boolean({ description: 'True while instances reconnect after the loss of a node or proxy. Let your deadline wait.' }),
  keepsWrite: Type.Boolean({ description: 'True if an undo would restore values that are known to be bad, or would not help.' }),
  habits,
}, {
  examples: [{
    result: 'good',
    summary: '3 of 3 instances run with it',
    running: 3,
    expected: 3,
    suspects: none,
    ended: none,
    ignored: none,
    gaps: [],
    isReturning: false,
    keepsWrite: false,
    habits: [],
  }],
})

/** The route that says whether the consumers of a write run well with it. */
export function verdictRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { config, consumers, database, raft } = app

  async function timestampAt (revision: number): Promise<number | null> {
    const change = await readChange(database.store, revision)
    return change && timestampOf(change)
  }

  app.post('/verdicts', {
    config: { role: 'read', tenant: 'visible' },
    schema: {
      operationId: 'judgeWrite',
      summary: 'Judge a write',
      description: 'Asks all nodes whether the instances of a write run well with its values. Changes nothing. Requires the role `read` on the tenants. A node that cannot follow its cluster returns `NODE_STALE`.',
      tags: ['changes'],
      body,
      response: { 200: verdict, ...problems },
    },
  }, async (request, reply) => {
    const { tenants, since, until, collection, bakeSeconds = 0, watchedSeconds = 0, waitedSeconds = 0 } = request.body
    if (since > until) throw new Problem('INVALID_FIELD', { field: '/since', reason: 'must not be above `until`' })
    // The instances have left a stale node, which cannot see them on the others.
    const { staleReason } = app.feedHealth
    if (staleReason !== null) throw new Problem('NODE_STALE', { reason: staleReason })
    await reachRevision(reply, until, config.leaderWaitSeconds)
    const assertReadable = (): number[] => tenants.map((reference) => {
      const name = database.catalog.tenant(reference)?.name
      // The error must not reveal the name of a hidden tenant.
      if (!app.access.of(request).can('read', name ?? reference)) app.access.of(request).assert('read', undefined)
      return database.catalog.existingTenant(reference).id
    })
    const scope = scopeOf(database.catalog, assertReadable())
    // A change can be large, so the request keeps only its time.
    const timestamp = since < until ? await app.responses.inTurn(request, () => timestampAt(until)) : null
    const found = await consumers.judge(request.owner, {
      ...scope,
      since,
      until,
      collection,
      writtenAt: timestamp ?? raft.clock.now - waitedSeconds * 1000,
      bakeMs: bakeSeconds * 1000,
      watchedMs: watchedSeconds * 1000,
      consumersMin: request.body.minConsumers,
      isStrict: request.body.strict,
      habits: request.body.habits,
    })
    // A tenant may have been renamed during the wait for the other nodes.
    app.access.recheck(request)
    if (!assertReadable().every(scope.includes)) app.access.of(request).assert('read', undefined)
    return found
  })
}
