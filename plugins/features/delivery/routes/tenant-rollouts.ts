import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../../lib/schema-type.ts'
import { commitOf } from '../../../../model/commit.ts'
import { isDecimal, isWithin } from '../../../../model/names.ts'
import { approvalOf, isRolling, proposalStates, type ProposalRecord } from '../../../../model/proposal-record.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import { commit, consistency, problems, tenantParams } from '../../../http/route-schemas.ts'
import { canaries } from './proposals/schemas.ts'
import { periodOf, periodQuery } from '../../../api/history/period.ts'
import { reachedKeys, type ReachedKey } from '../../../api/history/reached-keys.ts'

/** The content of each one can have megabytes. */
const rolloutsPerPage = 10
const keysMax = 100

const id = (description: string) => Type.Optional(
  Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description, examples: [17] }))

const query = Type.Object({
  since: Type.Optional({ ...periodQuery.since, description: 'Omits rollouts that were aborted up to this revision or time.' }),
  before: id('Returns only those with a smaller id.'),
  id: id('Returns only this rollout or approved proposal, in any state.'),
  consistency,
}, { additionalProperties: false })

export const tenantRollouts = Type.Object({
  rollouts: Type.Array(Type.Object({
    id: Type.Integer({ minimum: 1, description: 'Id of the rollout.' }),
    state: Type.Unsafe<ProposalRecord['state']>({ type: 'string', enum: [...proposalStates], description: 'State of the rollout.' }),
    needsApproval: Type.Boolean({ description: 'True if it has started as a proposal.' }),
    author: Type.Optional(Type.String({ description: 'Identity of the author.' })),
    message: Type.Optional(Type.String({ description: 'The message of the author.' })),
    ...commit,
    startedAt: Type.String({ format: 'date-time', description: 'Time of the start.' }),
    updatedAt: Type.String({ format: 'date-time', description: 'Time of the last event.' }),
    keys: Type.Array(Type.Object({
      collection: Type.String({ description: 'Name of the collection.' }),
      key: Type.Optional(Type.String({ description: 'Absent if the whole collection is deleted, or its sharing changes.' })),
      from: Type.String({ description: 'Name of the changed tenant.' }),
    }), { description: `The first ${keysMax} keys that reach the tenant.` }),
    hasMoreKeys: Type.Boolean({ description: 'True if `keys` is incomplete.' }),
    failedTenant: Type.Optional(Type.String({ description: 'Set if an instance of this tenant or a descendant has caused the abort or the undo.' })),
    reason: Type.Optional(Type.String({ description: 'Only with `failedTenant`: describes the failure.' })),
    canaries: Type.Optional({ ...canaries, description: 'Only with `failedTenant`: the first instances in this tenant that had the values.' }),
  }), { description: 'The rollouts, newest first.' }),
  next: Type.Union([Type.Integer(), Type.Null()], { description: 'Value of `before` for the next page. Null on the last page.' }),
}, {
  examples: [{
    rollouts: [{
      id: 17,
      state: 'aborted',
      needsApproval: false,
      author: 'ann',
      startedAt: '2026-11-23T21:45:10.000Z',
      updatedAt: '2026-11-23T21:46:02.000Z',
      keys: [{ collection: 'settings', key: 'timeoutMs', from: 'acme' }],
      hasMoreKeys: false,
    }],
    next: null,
  }],
})

/** Route for the rollouts that reach a tenant. A trial has no revision, so the history cannot show it. */
async function tenantRolloutsRoute (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database } = app

  app.get('/tenants/:tenant/rollouts', {
    config: { role: 'read', tenant: 'path', takesTurn: true },
    schema: {
      operationId: 'listTenantRollouts',
      summary: 'List the rollouts of a tenant',
      description: 'Returns the running, paused and aborted rollouts that change a value of the tenant, also those of its ancestors. Needs no role on the ancestors, and names only the keys that reach the tenant. A page can be empty although older rollouts exist, so read until `next` is null.',
      tags: ['tenants'],
      params: tenantParams(),
      querystring: query,
      response: { 200: tenantRollouts, ...problems },
    },
  }, async (request) => {
    const { since = '0', before = Infinity, id } = request.query
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    const { name, path } = database.catalog.existingTenant(request.params.tenant)
    // Validates `since`.
    await periodOf(database, { since })
    const isWanted = (record: ProposalRecord): boolean => id === undefined
      ? isRolling(record) || (record.state === 'aborted' && endsAfter(record, since))
      : record.id === id
    const records = await database.betweenBatches(() => [...database.proposals.byId.values()])
    const candidates = records
      .filter((record) => record.id < before && isWanted(record) && startOf(record) !== undefined)
      .filter(({ tenants }) => tenants.some((tenant) => `${name}/`.startsWith(`${tenant}/`)))
      .sort((a, b) => b.id - a.id)
    const rollouts = []
    for (const record of candidates.slice(0, rolloutsPerPage)) {
      const keys = await keysOf(record, path)
      if (keys.length > 0) rollouts.push({ ...render(record, keys), ...failureIn(name, record) })
    }
    // The tenant can get a hidden name during the read.
    app.access.of(request).assert('read', String(path.at(-1)))
    return { rollouts, next: candidates.length > rolloutsPerPage ? candidates[rolloutsPerPage - 1]!.id : null }
  })

  /** Looks at the start and the end, because a team can override a key to get rid of its trial. */
  async function keysOf (record: ProposalRecord, path: readonly number[]): Promise<ReachedKey[]> {
    const { changes } = await readProposalContent(database.store, record.id)
    const start = startOf(record)!
    const end = record.events.find(({ type }) => type === 'finished' || type === 'aborted') ?? start
    const last = isRolling(record) ? database.revision : end.previous ?? end.revision
    const keys = new Map<string, ReachedKey>()
    for (const revision of new Set([start.previous ?? start.revision, last])) {
      for await (const key of reachedKeys(database, path, changes, revision)) {
        if (keys.set(JSON.stringify(key), key).size > keysMax) return [...keys.values()]
      }
    }
    return [...keys.values()]
  }
}

/** Returns undefined for a proposal that was never approved. */
function startOf (record: ProposalRecord) {
  return record.needsApproval ? approvalOf(record) : record.events[0]
}

function endsAfter ({ events }: ProposalRecord, since: string): boolean {
  const { revision, timestamp } = events.at(-1)!
  return isDecimal(since) ? revision > Number(since) : timestamp > Date.parse(since)
}

/** The readers of a tenant see the reports of its instances anyway. Other reasons can describe hidden tenants. */
function failureIn (tenant: string, { events, rollout }: ProposalRecord) {
  const { failedTenant, reason } = events.at(-1)!
  if (failedTenant === undefined || !isWithin(failedTenant, tenant)) return {}
  const own = rollout!.exposure?.canaries.filter((canary) => isWithin(canary.tenant, tenant))
  return { failedTenant, reason: reason!, ...own && { canaries: own } }
}

function render (record: ProposalRecord, keys: ReachedKey[]) {
  const { id, state, needsApproval, author: { identity }, message, events } = record
  return {
    id,
    state,
    needsApproval,
    ...identity !== undefined && { author: identity },
    ...message !== undefined && { message },
    ...commitOf(record),
    startedAt: new Date(startOf(record)!.timestamp).toISOString(),
    updatedAt: new Date(events.at(-1)!.timestamp).toISOString(),
    keys: keys.slice(0, keysMax),
    hasMoreKeys: keys.length > keysMax,
  }
}

export default fp(tenantRolloutsRoute, {
  name: 'api/tenant-rollouts', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth'],
})
