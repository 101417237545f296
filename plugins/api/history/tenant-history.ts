import type { FastifyInstance } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { firstRevisionOf, isInGap } from '../../../storage/read/history-gaps.ts'
import { allChanges } from '../../../storage/read/history.ts'
import { readPastChange } from '../../../storage/read/past-values.ts'
import { placeHistory, placesNamed, revisionBeforeWrite, type NameHolder } from '../../../storage/read/place-history.ts'
import { dataOf, type Change } from '../../../storage/rows/change.ts'
import type { HistoryGap } from '../../../storage/rows/history-gap.ts'
import type { Access } from '../../auth/callers/caller.ts'
import { pageLimits } from '../../http/limits.ts'
import { checkLimit } from '../../http/pages.ts'
import { change, consistency, exampleChange, problems, tenantParams, withHeaders } from '../../http/route-schemas.ts'
import { sendJson } from '../../http/send-json.ts'
import { confirmInherit, inheritHeader, inheritQuery } from '../inherit.ts'
import { entryOf, mergePages, type HistoryPage } from './history-page.ts'
import { readInheritedPage } from './inherited-history.ts'
import { describeMissing, gapsBelow, missingChanges } from './missing-changes.ts'
import { periodOf, periodQuery, type Period } from './period.ts'
import { UncoveredValues } from './uncovered-values.ts'

/** Query parameters for pages of changes, newest first. */
export const historyQuery = {
  before: Type.Optional(Type.Integer({
    minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description: 'Returns only changes before this revision.', examples: [1042],
  })),
  limit: Type.Integer({ minimum: 1, default: 100, description: 'Maximum number of changes on the page.', limits: pageLimits }),
  consistency,
}

export const nextBefore = Type.Union([Type.Integer(), Type.Null()], { description: 'Value of `before` for the next page. Null on the last page.' })

const query = Type.Object({
  collection: Type.Optional(Type.String({ description: 'Returns only the changes of this collection.', examples: ['settings'] })),
  inherit: Type.Optional({ ...inheritQuery.inherit, description: 'Adds the changes of ancestors that reached the tenant, and the start and end of their sharing. These changes have `from`. They need no role on the ancestor, and have their author and message.' }),
  own: Type.Optional(Type.Boolean({ description: 'If `false`, omits the changes of the tenant and its child tenants. Use it with `inherit=true`.', examples: [true] })),
  ...periodQuery,
  ...historyQuery,
}, { additionalProperties: false })

export const history = Type.Object({
  changes: Type.Array(Type.Object({
    ...change.properties,
    previous: Type.Integer({ minimum: 0, description: 'The revision before the atomic write that contains this change. It can be an earlier revision with the same state, if a history limit has removed the changes in between.' }),
    before: Type.Optional(Type.Any({ description: 'The value of the key before this change. Absent if the key did not exist.' })),
    inheritedFrom: Type.Optional(Type.String({ description: 'Only with `inherit=true`, for the deletion of an override: the tenant whose value applies again.' })),
    inherited: Type.Optional(Type.Any({ description: 'The value of `inheritedFrom` at the end of the write.' })),
  })),
  next: nextBefore,
  trimmed: Type.Boolean({ description: 'True on the last page if older changes were removed from the history. With `since`, only changes after it count.' }),
  missing: Type.Optional(missingChanges),
}, {
  examples: [{ changes: [{ ...exampleChange, previous: 1041, before: { retries: 2 } }], next: null, trimmed: false }],
})

/** Route for the changes of a tenant or a collection, newest first. */
export function tenantHistoryRoute (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { database, config } = app

  app.get('/tenants/:tenant/history', {
    config: { role: 'read', tenant: 'path', takesTurn: true },
    schema: {
      operationId: 'getTenantHistory',
      summary: 'Get the history of a tenant',
      description: 'Returns the changes of a tenant and its child tenants, or of one collection, newest first. Continues with deleted or renamed tenants and collections that had the same name. A page can be empty although older changes exist, so read until `next` is null.',
      tags: ['tenants'],
      params: tenantParams(),
      querystring: query,
      response: { 200: withHeaders(history, inheritHeader), ...problems },
    },
  }, async (request, reply) => {
    const { tenant } = request.params
    const { collection, own = true, limit, before = Number.MAX_SAFE_INTEGER } = request.query
    checkLimit(limit, config.pageChangesMax)
    if (request.query.consistency === 'linearizable') await app.raft.readBarrier()
    if (database.indexedSince === null) throw new Problem('NOT_READY', { reason: 'the indexes of the history are being built after an upgrade' })
    const access = app.access.of(request)
    const { first, last: end } = await periodOf(database, request.query, tenant)
    const last = Math.min(before - 1, end)
    // No change has the revision 0, so this only looks for the place.
    const period = { first, last: own ? last : 0 }
    const gaps: HistoryGap[] = []
    const inherits = confirmInherit(request.query, reply)
    const uncovered = inherits ? new UncoveredValues(database) : null
    let page = await readPage(placesNamed(database, tenant, collection), period, limit, access, gaps, uncovered)
    if (inherits) {
      const size = { limit, bytesMax: config.pageBytesMax, scanMax: config.pageScanMax }
      const range = { first: page?.next ?? first, last }
      const inherited = await readInheritedPage(database, { tenant, collection, access, ...range, ...size })
      page = page === null || inherited === null ? page ?? inherited : mergePages([page, inherited], size)
    }
    // The deleted history can have had another tenant with this name, or a collection that was shared.
    if (page?.next === null && first > 0 && first < database.firstRevision) page.trimmed = true
    // The tenant can get a hidden name during the read.
    access.assert('read', tenant)
    if (page !== null) {
      const missing = page.next === null ? describeMissing(database, access, page.trimmed, own ? gaps : []) : undefined
      const end = JSON.stringify({ next: page.next, trimmed: page.trimmed || Boolean(missing?.childCount), missing })
      return sendJson(reply, Buffer.from(`{"changes":[${page.changes.map(({ text }) => text).join()}],${end.slice(1)}`))
    }
    if (collection === undefined || database.catalog.tenant(tenant) === null) throw new Problem('TENANT_NOT_FOUND', { tenant })
    throw new Problem('COLLECTION_NOT_FOUND', { tenant, collection })
  })

  /**
   * Returns null if there is no place.
   *
   * @param gaps receives the gaps of child tenants. They do not end the list.
   */
  async function readPage (
    places: AsyncIterable<NameHolder>, { first, last }: Period, limit: number, access: Access, gaps: HistoryGap[],
    uncovered: UncoveredValues | null
  ): Promise<HistoryPage | null> {
    let page: HistoryPage | null = null
    let [bytes, scanned, previous] = [0, 0, Infinity]
    for await (const place of places) {
      if (!access.seesTenant(place.tenant)) continue
      page ??= { changes: [], next: null, trimmed: false }
      for await (const step of placeHistory(database, place, Math.max(first, firstOf(place)), last)) {
        for await (const changes of step.changes) {
          for (const change of changes.filter((one) => access.seesChange(one))) {
            if (page.changes.length === limit || bytes >= config.pageBytesMax) {
              return { ...page, next: change.revision + 1 }
            }
            if (change.revision <= previous) previous = await revisionBeforeWrite(database, change)
            const before = await valueBefore(change, access)
            const entry = entryOf(change, previous, before, before && await uncovered?.of(change))
            // The history can be trimmed during the read.
            if (change.revision < firstOf(place)) return { ...page, trimmed: true }
            if (isInGap(database, change)) continue
            page.changes.push(entry)
            bytes += entry.text.length
          }
        }
        if (++scanned === config.pageScanMax) return { ...page, next: step.before }
      }
      if (place.collection === null) {
        for (const gap of gapsBelow(database, place.tenant.id, Math.max(first, firstOf(place)))) gaps.push(gap)
      }
      if (firstOf(place) > Math.max(first, place.from)) return { ...page, trimmed: true }
    }
    return page
  }

  /** Returns the revision from which the history has all changes of a place, except those of child tenants. */
  function firstOf ({ tenant }: NameHolder): number {
    const filter = { ...allChanges, tenant: tenant.id }
    return Math.max(firstRevisionOf(database, filter), (database.indexedSince ?? 0) + 1)
  }

  async function valueBefore ({ revision, scope }: Change, access: Access): Promise<Buffer | undefined> {
    if (scope.key === null) return undefined
    const ids = { tenant: scope.tenants.at(-1)!, collection: scope.collection }
    const earlier = await readPastChange(database.store, ids, scope.key, revision - 1)
    return earlier !== null && access.seesChange(earlier) ? dataOf(earlier.text) : undefined
  }
}
