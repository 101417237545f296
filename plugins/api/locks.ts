import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { Type } from '../../lib/schema-type.ts'
import type { Static } from 'typebox'
import { pageLimits } from '../http/limits.ts'
import { checkLimit } from '../http/pages.ts'
import { problems } from '../http/route-schemas.ts'
import { modeNames, nameOf, type LockedResource } from '../locks/table.ts'
import type { Owner } from '../locks/manager.ts'

const query = Type.Object({
  limit: Type.Integer({ minimum: 1, default: 100, description: 'Maximum number of locks in the response. The same limit applies to the holders and to the waiters of each lock.', limits: pageLimits }),
}, { additionalProperties: false })

const mode = Type.Enum(modeNames, { description: '`S`: shared. `X`: exclusive. `IS`, `IX`: shared or exclusive lock on a child tenant, collection or key. `SIX`: `S` and `IX`.' })

const owner = {
  request: Type.String({ description: '`X-Request-Id` of the write. Log messages also contain this id.' }),
  mode,
  ageMs: Type.Integer({ description: 'Milliseconds since the write requested its locks.' }),
}

const place = Type.Object({
  tenant: Type.String({ description: 'Name of the tenant.' }),
  collection: Type.Optional(Type.String({ description: 'Name of the collection. Absent if the lock is on the tenant.' })),
  key: Type.Optional(Type.String({ description: 'Name of the key. Absent if the lock is on the collection or the tenant.' })),
  holders: Type.Array(Type.Object(owner), { description: 'Writes that hold the lock.' }),
  waiters: Type.Array(Type.Object(owner), { description: 'Writes that wait for the lock, in queue order.' }),
})

export const locksReply = Type.Object({
  leader: Type.String({ description: 'Id of the leader, which holds the locks of the cluster.' }),
  held: Type.Integer({ description: 'Number of writes that hold locks.' }),
  waiting: Type.Integer({ description: 'Number of writes that wait for locks.' }),
  places: Type.Array(place, { description: 'Locked tenants, collections and keys. Sorted by number of waiting writes, then by age.' }),
  more: Type.Boolean({ description: 'True if there are more locks than `limit`.' }),
}, {
  examples: [{
    leader: 'c7c05f35f08cfb68',
    held: 1,
    waiting: 1,
    places: [{
      tenant: 'acme',
      collection: 'settings',
      key: 'checkout',
      holders: [{ request: '3f2527dc2252-4', mode: 'X', ageMs: 664 }],
      waiters: [{ request: '3f2527dc2252-5', mode: 'X', ageMs: 406 }],
    }],
    more: false,
  }],
})

async function locksRoute (app: FastifyInstance): Promise<void> {
  const { config, locks, raft } = app
  raft.leaderQueries.handle('locks', (payload) => {
    const { limit } = payload as Static<typeof query>
    const resources = locks.resources()
    return {
      leader: raft.nodeId,
      held: locks.held,
      waiting: locks.waiting,
      places: toPlaces(resources, performance.now(), limit),
      more: resources.length > limit,
    } satisfies Static<typeof locksReply>
  })

  app.get<{ Querystring: Static<typeof query> }>('/locks', {
    config: { role: 'admin' },
    schema: {
      operationId: 'getLocks',
      summary: 'List write locks',
      description: 'Returns the locks that writes hold or wait for, to find what blocks a write. The leader manages all locks, and other nodes forward this request to the leader. These locks last for one write. The locks of programs, such as those of `changewell lock`, are keys with a lease: see `GET /leases`.',
      tags: ['cluster'],
      querystring: query,
      response: { 200: locksReply, ...problems },
    },
  }, async (request) => {
    checkLimit(request.query.limit, config.pageChangesMax)
    return await raft.leaderQueries.ask('locks', request.query)
  })
}

type ListedLock = Static<typeof place>

/** Converts up to `limit` locks to the format of the API. `now` is a `performance.now()` time, like `owner.since`. */
function toPlaces (locks: LockedResource<Owner>[], now: number, limit: number): ListedLock[] {
  // The sort is stable: locks with equally many waiters stay in order of age.
  const sorted = [...locks].sort((a, b) => b.waiters.length - a.waiters.length)
  return sorted.slice(0, limit).map(({ resource: { tenant, ...rest }, holders, waiters }) => {
    const toOwners = (owners: LockedResource<Owner>['holders']): ListedLock['holders'] => (
      owners.slice(0, limit).map(({ owner: { requestId, since }, modes }) => (
        { request: requestId, mode: nameOf(modes), ageMs: Math.max(0, Math.round(now - since)) })))
    return { tenant: tenant.join('/'), ...rest, holders: toOwners(holders), waiters: toOwners(waiters) }
  })
}

export default fp(locksRoute, { name: 'api/locks', fastify: '5.x', encapsulate: true, dependencies: ['locks', 'raft'] })
