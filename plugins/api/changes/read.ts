import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Type } from '../../../lib/schema-type.ts'
import { firstRevisionOf, isInGap } from '../../../storage/read/history-gaps.ts'
import { allChanges, readChange, type Filter, type Page } from '../../../storage/read/history.ts'
import { Problem } from '../../../model/problem.ts'
import { clusterIdHeader } from '../../storage/cluster-id.ts'
import { feedCookie } from '../../http/feed-cookie.ts'
import { pageLimits, revisionPattern, type Limits } from '../../http/limits.ts'
import { referenceTo } from '../../http/references.ts'
import { change, changePage, clusterId, consumerHeader, knownRightsHeader, nextPage, problems, rightsHeader, tenantParams, withHeaders } from '../../http/route-schemas.ts'
import { sendJson } from '../../http/send-json.ts'
import { asksForWebSocket, prepareWebSocket } from '../../http/websocket.ts'
import { endAtAccessChange, newestOfEachKey, renderPage } from '../../feed/page.ts'
import type { View } from '../../auth/visibility/feed-view.ts'
import { confirmInherit, inheritHeader } from '../inherit.ts'
import { openOutlet } from './open-outlet.ts'
import { deletedProblem, effectiveQueryOf, filterOf, framingOfRequest, prefersUntilEnd, sinceOf, waitSecondsOf, type FilterQuery } from './query.ts'
import { assertReaderWelcome } from './refuse-reader.ts'
import { EffectiveSource, type EffectiveQuery } from '../../feed/effective-source.ts'
import { historySource, tenantSource, type Source } from '../../feed/source.ts'
import { sourceInTurns } from '../../feed/source-in-turns.ts'

const sinceLimits: Limits = () => ({ pattern: `^(now|${revisionPattern})$` })
const blockLimits: Limits = ({ blockSecondsMax }) => ({ maximum: blockSecondsMax })

const feedQuery = {
  since: Type.Optional(Type.String({
    description: 'Returns changes after this revision. `0` starts at the first change and is the default. `now` returns only future changes.',
    examples: ['1041'],
    limits: sinceLimits,
  })),
  limit: Type.Integer({ minimum: 1, default: 100, description: 'Maximum number of changes on a page. Streams ignore this limit.', limits: pageLimits }),
  block: Type.Optional(Type.Integer({ minimum: 0, description: 'Long poll: seconds to wait for a change if there is none yet.', examples: [30], limits: blockLimits })),
  inherit: Type.Optional(Type.Boolean({
    description: 'Returns the changes to the effective values of one tenant, which include inherited ones. Fails with `INHERITANCE_CHANGED` (410) if you must start over. Cannot be combined with `descendants` or `deleted`.',
    examples: [false],
  })),
}

const historyQuery = Type.Object({
  ...feedQuery,
  tenant: Type.Optional(Type.String({ description: 'Returns only changes in this tenant. Use the id to keep following the tenant after a rename.', examples: ['acme'] })),
  descendants: Type.Optional(Type.Boolean({ description: 'Includes the child tenants. Requires `tenant`.', examples: [true] })),
  collection: Type.Optional(Type.String({ description: 'Returns only changes in this collection. Requires `tenant`.', examples: ['settings'] })),
  key: Type.Optional(Type.String({ minLength: 1, description: 'Returns only changes to this key. Requires `collection`.', examples: ['checkout'] })),
  tag: Type.Optional(Type.Array(Type.String({ minLength: 1 }), {
    description: 'Returns only changes with this tag. Repeat the parameter to match any of several tags.', examples: [['release']],
  })),
  author: Type.Optional(Type.String({ minLength: 1, description: 'Returns only changes by this identity.', examples: ['ann'] })),
  deleted: Type.Optional(Type.Boolean({
    description: 'Returns the history of the last deleted tenant or collection with this name. Requires `tenant`.', examples: [true],
  })),
  skipGaps: Type.Optional(Type.Boolean({
    description: 'Returns the remaining changes instead of `HISTORY_GONE` if the history limit of a tenant other than `tenant` has removed some. Use it for lists that people read, not for copies.',
    examples: [true],
  })),
  distinct: Type.Optional(Type.Literal('key', { description: 'Keeps only the newest change of each key on the page.', examples: ['key'] })),
  cookie: Type.Optional(Type.Boolean({
    description: 'Stores the bearer token of the request in a cookie for one minute. An `EventSource` can then open a stream. Only the feed accepts the cookie.',
    examples: [true],
  })),
}, { additionalProperties: false })

const tenantQuery = Type.Object({
  ...feedQuery,
  startedAt: Type.Optional(Type.Integer({
    minimum: 0, description: 'Revision of the database when you requested the first page. The `Link` header contains it.', examples: [1042],
  })),
}, { additionalProperties: false })

const feedHeaders = Type.Object({
  'last-event-id': Type.Optional(Type.String({ description: 'Revision to resume after. It overrides `since`. Browsers send this header when they reconnect.', examples: ['1041'], limits: sinceLimits })),
  prefer: Type.Optional(Type.String({ description: '`wait=30` is an alternative to `block`. `until-end` ends a stream after the first progress message with `atEnd`.', examples: ['wait=30'] })),
  ...consumerHeader,
  'changewell-move': Type.Optional(Type.String({
    pattern: '^(able|all|[0-9]{1,7})$',
    description: '`able` announces that the reader of a stream moves to another node on request. ' +
      'A progress message can then have `move`. Open the new stream with this value in the header, ' +
      'and close the old one only if that succeeds.',
    examples: ['able'],
  })),
  'changewell-trials': Type.Optional(Type.String({
    description: 'With `Changewell-Consumer`, announces that the reader of an NDJSON stream of one tenant accepts trials: the values of a rollout before its last write. ' +
      'The stream can then have `trial` lines. See docs/internals/trial-protocol.md.',
    examples: ['id=9f2c41d07be35a68c1d4e7f0a3b69c52&name=checkout&instance=web-1'],
  })),
})

const feedResponseHeaders = {
  ...nextPage,
  ...clusterId,
  ...inheritHeader,
  'Changewell-Heartbeat-Seconds': Type.Integer({
    description: 'Only for streams: maximum time between two messages. If you receive nothing for much longer, the connection is dead.',
    examples: [15],
  }),
  'X-Accel-Buffering': Type.String({ description: 'Only for streams: tells nginx to forward each message at once.', examples: ['no'] }),
  'Changewell-WebSocket': Type.String({ description: 'Only for streams: the node also sends this stream over a WebSocket.', examples: ['true'] }),
  'Preference-Applied': Type.String({ description: 'Only for streams that end because of `Prefer: until-end`.', examples: ['until-end'] }),
}

const historyHeaders = Type.Object({ ...feedHeaders.properties, ...knownRightsHeader })

/** A stale node delays its refusal of a long poll, because a simple loop would repeat it at once. */
const stalePollSeconds = 2

const feedTypes = ['application/json', 'text/event-stream', 'application/x-ndjson']

interface FeedRequest {
  source: Source
  /** The caller's read permissions; null if they never hide a change. */
  view: View | null
  /** Value of the Changewell-Rights header; null if the request names a tenant. */
  rightsHash: string | null
  distinct: boolean
  /** Value of `startedAt` for the next page of the feed of a tenant. */
  startedAt?: number
  query: { since?: string, limit: number, block?: number }
}

type OpenFeed = Pick<FeedRequest, 'source' | 'view' | 'rightsHash'>
type HistoryRequest = FastifyRequest<{ Querystring: FilterQuery & { skipGaps?: boolean }, Headers: { 'changewell-rights'?: string } }>

/** Routes that read the feed as pages, long polls or streams. */
async function readRoutes (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { config, database, feed, feedHealth, seams } = app
  const limits = { pageBytesMax: config.pageBytesMax, pageScanMax: config.pageScanMax }

  /**
   * Waits until this node has the revision at which the reader resumes. Behind a load balancer, the reader may have
   * received this revision from another node.
   */
  const waitForStart = async (request: FastifyRequest, reply: FastifyReply): Promise<void> => {
    const start = startOf(request)
    assertReaderWelcome(reply, start)
    if (start === null) return
    const { inherit, startedAt = 0 } = request.query as { inherit?: boolean, startedAt?: number }
    const since = inherit === true && start > 0 ? Math.max(start, startedAt) : start
    database.assertNotLost(since)
    if (since <= database.revision) return
    if (!await feed.reach(since, config.leaderWaitSeconds, reply)) {
      throw new Problem('REVISION_AHEAD', { since, revision: database.revision })
    }
    await app.access.recheck(request)
  }

  app.get('/changes', {
    preHandler: waitForStart,
    config: { longLived: true, role: 'read', tenant: 'visible', acceptsCookie: true },
    schema: {
      operationId: 'listChanges',
      summary: 'Read the change feed',
      description: 'Returns changes in revision order, as one page. Add `block` for a long poll. Send `Accept: text/event-stream` or `Accept: application/x-ndjson` for a continuous stream. A node that cannot follow its cluster ends streams and long polls with `NODE_STALE`. The URL also opens as a WebSocket, whose text messages have whole NDJSON lines. With `tenant`, it accepts the body of `POST /tenants/{tenant}/consumers` as a message.',
      tags: ['changes'],
      produces: feedTypes,
      headers: historyHeaders,
      querystring: historyQuery,
      response: { 200: withHeaders(changePage, { ...feedResponseHeaders, ...rightsHeader }), ...problems },
    },
  }, async (request, reply) => {
    if (request.query.tenant !== undefined) app.access.of(request).assert('read', request.query.tenant)
    const distinct = request.query.distinct === 'key'
    const inherited = confirmInherit(request.query, reply) ? effectiveQueryOf(database.catalog, request.query) : null
    const { source, view, rightsHash } = inherited === null
      ? await openHistory(request)
      : openEffective(request, inherited)
    if (request.query.cookie === true && app.access.isOn) reply.header('set-cookie', feedCookie(request))
    return serve(request, reply, { source, view, rightsHash, query: request.query, distinct })
  })

  async function openHistory (request: HistoryRequest): Promise<OpenFeed> {
    const access = app.access.of(request)
    const find = (): Promise<Filter> => filterOf(database, request.query)
    // The search for a deleted tenant or collection reads the history of the catalog.
    const requested = await (request.query.deleted === true ? app.responses.inTurn(request, find) : find())
    // A deleted tenant has no current name, so the permissions are checked for each of its changes.
    const isLive = database.catalog.tenantById(requested.tenant) !== null
    const view = access.view(isLive ? requested.tenant : null, request.headers['changewell-rights'])
    const rightsHash = requested.tenant === 0 ? access.readRightsHash : null
    const filter: Filter = {
      ...requested,
      isVisible: view?.isVisible ?? null,
      // The feed of an existing tenant needs no renames of other tenants.
      isAccessChange: isLive ? null : view?.isAccessChange ?? null,
      canReadTenant: access.seesAll ? null : (name) => access.can('read', name),
      skipsGaps: request.query.skipGaps === true,
    }
    const deleted = (): Problem | null => deletedProblem(database.catalog, filter, request.query)
    return { source: historySource(database, feed.tail, filter, deleted, limits), view, rightsHash }
  }

  function openEffective (request: FastifyRequest, query: EffectiveQuery): OpenFeed {
    const view = app.access.of(request).view(query.path.at(-1)!)
    return { source: new EffectiveSource(database, feed.tail, query, limits), view, rightsHash: null }
  }

  app.get('/tenants/:tenant/changes', {
    preHandler: waitForStart,
    config: { longLived: true, role: 'read', tenant: 'path', acceptsCookie: true },
    schema: {
      operationId: 'listTenantChanges',
      summary: 'Read a tenant\'s feed',
      description: 'Returns the newest change of each key in the tenant, in revision order. Use it to build a copy of the tenant. If you start at revision 0, the feed is complete, even if old history was deleted. Follow the `Link` header to get the next page. Pages, long polls and streams work as in `GET /changes`. Returns 404 if the tenant does not exist.',
      tags: ['changes'],
      params: tenantParams(),
      produces: feedTypes,
      headers: feedHeaders,
      querystring: tenantQuery,
      response: { 200: withHeaders(changePage, feedResponseHeaders), ...problems },
    },
  }, async (request, reply) => {
    const { tenant } = request.params
    const node = database.catalog.existingTenant(tenant)
    if (confirmInherit(request.query, reply)) {
      // Inherited values can be older than the tenant, so only revision 0 is the start.
      const since = startOf(request)
      const startedAt = since === 0 ? database.revision : since === null ? 0 : request.query.startedAt ?? 0
      const opened = openEffective(request, { ...effectiveQueryOf(database.catalog, { tenant }), startedAt })
      return serve(request, reply, { ...opened, query: request.query, distinct: false, startedAt })
    }
    const isStart = (startOf(request) ?? Infinity) < node.id
    const startedAt = isStart ? database.revision : request.query.startedAt ?? 0
    const source = tenantSource(database, feed.tail, node.id, tenant, startedAt, limits)
    const view = app.access.of(request).view(node.id)
    return serve(request, reply, { source, view, rightsHash: null, query: request.query, distinct: false, startedAt })
  })

  app.get('/changes/:revision', {
    config: { role: 'read', tenant: 'visible' },
    schema: {
      operationId: 'getChange',
      summary: 'Get a change',
      description: 'Returns the change with this revision. Returns 404 if the revision does not exist yet, and 410 if the change was trimmed from the history.',
      tags: ['changes'],
      params: Type.Object({ revision: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description: 'Revision of the change.', examples: [1] }) }),
      response: { 200: change, ...problems },
    },
  }, async (request, reply) => {
    const { revision } = request.params
    if (revision < database.firstRevision) throw new Problem('HISTORY_GONE', { firstRevision: database.firstRevision })
    const found = feed.tail.covers(revision - 1) && revision <= feed.tail.lastRevision
      ? feed.tail.frame(revision).change
      : await readChange(database.store, revision)
    if (found !== null && !isInGap(database, found)) {
      const access = app.access.of(request)
      // The error must not reveal the name of the tenant.
      if (access.view(null)?.isVisible?.(found) === false) access.assert('read', undefined)
      return sendJson(reply, access.seesAll ? found.storedText : found.text)
    }
    database.assertNotLost(revision)
    if (revision <= database.revision) throw new Problem('HISTORY_GONE', { firstRevision: firstRevisionOf(database, allChanges) })
    throw new Problem('REVISION_NOT_FOUND', { revision, lastRevision: database.revision })
  })

  async function serve (request: FastifyRequest, reply: FastifyReply, feedRequest: FeedRequest): Promise<FastifyReply> {
    const { view, rightsHash, query } = feedRequest
    const source = sourceInTurns(feedRequest.source, request)
    assertAccess(view)
    if (asksForWebSocket(request)) await prepareWebSocket(request, reply)
    const trial = 'changewell-trials' in request.headers ? await seams.streams.admit(request, reply) : undefined
    // Permissions may have changed while the request waited for a revision.
    assertAccess(view)
    const vary = reply.getHeader('vary')
    reply.header('vary', vary === undefined ? 'accept' : `${String(vary)}, accept`)
    reply.headers(clusterIdHeader(database))
    const framing = framingOfRequest(request)
    const { lastRevision } = feed.tail
    const since = startOf(request) ?? lastRevision
    // After the wait, a snapshot may have replaced the database with an older state.
    if (since > lastRevision) throw new Problem('REVISION_AHEAD', { since, revision: lastRevision })
    if (query.limit > config.pageChangesMax) {
      throw new Problem('INVALID_FIELD', { field: 'limit', reason: `must be at most ${config.pageChangesMax} (CHANGEWELL_PAGE_CHANGES_MAX)` })
    }
    if (framing === 'page') return sendPage(request, reply, { ...feedRequest, source }, since)
    const { owner } = request
    const move = firstOf(request.headers['changewell-move'])
    if (move !== undefined) app.moves.admit(move)
    feed.assertStreamAllowed(owner)
    source.assertNoGap(since)
    if (rightsHash !== null) reply.header('changewell-rights', rightsHash)
    reply.header('changewell-revision', database.revision)
    const isFinite = prefersUntilEnd(firstOf(request.headers.prefer))
    if (isFinite) reply.header('preference-applied', 'until-end')
    const outlet = openOutlet(request, reply, framing)
    if (outlet === null) return reply
    const hold = (bytes: number): () => void => app.responses.hold(owner, bytes)
    const canMove = move !== undefined
    const refusal = feedHealth.refusal ?? undefined
    const stream = { outlet, source, view, framing, since, isFinite, canMove, hold, trial, refusal }
    feed.openStream(owner, stream, seams.streams.onOpen(request, isFinite))
    return reply
  }

  async function sendPage (
    request: FastifyRequest, reply: FastifyReply, feedRequest: FeedRequest, since: number
  ): Promise<FastifyReply> {
    const { source, view, rightsHash, query, distinct, startedAt = 0 } = feedRequest
    const read = async (after: number): Promise<Page> => {
      assertAccess(view)
      const page = await source.read(after, query.limit)
      assertAccess(view)
      return endAtAccessChange(page, view)
    }
    const seconds = waitSecondsOf(query.block, firstOf(request.headers.prefer), config.blockSecondsMax)
    let found = await read(since)
    if (seconds > 0 && found.changes.length === 0) {
      request.blocked = true
      const start = performance.now()
      while (found.changes.length === 0 && !feed.waiters.isOver(reply)) {
        const limit = feedHealth.staleReason === null ? seconds : Math.min(seconds, stalePollSeconds)
        const left = limit - (performance.now() - start) / 1000
        if (left <= 0) break
        let after = found.lastRevision
        if (after >= feed.tail.lastRevision) after = await feed.waiters.wait(source.matches, after, left, reply)
        found = await read(after)
      }
    }
    const { staleReason } = feedHealth
    const hasWaitedInVain = seconds > 0 && found.changes.length === 0
    if (hasWaitedInVain && staleReason !== null) throw new Problem('NODE_STALE', { reason: staleReason })
    const changes = distinct ? newestOfEachKey(found.changes) : found.changes
    if (rightsHash !== null) reply.header('changewell-rights', rightsHash)
    reply.header('link', `<${referenceTo(nextUrl(request, found.lastRevision, startedAt), request.url)}>; rel="next"`)
    return sendJson(reply, renderPage({
      changes,
      lastRevision: found.lastRevision,
      atStart: since < source.firstRevision(),
      atEnd: found.atEnd === true || found.lastRevision >= feed.tail.lastRevision,
      staleReason,
    }))
  }
}

/** @throws Problem INVALID_FIELD */
function startOf ({ query, headers }: FastifyRequest): number | null {
  return sinceOf((query as FeedRequest['query']).since, firstOf(headers['last-event-id']))
}

/** @throws Problem if the caller has lost access since the start of the request */
function assertAccess (view: View | null): void {
  const problem = view?.revokedProblem() ?? null
  if (problem !== null) throw problem
}

/** Returns the path and query of this request with `since` set to the last revision of the page. */
function nextUrl (request: FastifyRequest, lastRevision: number, startedAt: number): string {
  const isStarting = startedAt > lastRevision
  // Fast path for plain URLs: parsing the URL is many times slower.
  if (!isStarting && /^\/[\w/.~%?=&-]*$/.test(request.url) && /[?&]since=/.test(request.url)) {
    return request.url.replace(/([?&]since=)[^&]*/, `$1${lastRevision}`)
  }
  const url = new URL(request.url, 'http://localhost')
  url.searchParams.set('since', String(lastRevision))
  if (isStarting) url.searchParams.set('startedAt', String(startedAt))
  return url.pathname + url.search
}

function firstOf (header: string | string[] | undefined): string | undefined {
  return Array.isArray(header) ? header[0] : header
}

export default fp(readRoutes, {
  name: 'api/read-changes',
  fastify: '5.x',
  encapsulate: true,
  dependencies: [
    'storage', 'raft', 'feed', 'moves', 'auth', 'metrics', 'fairness', 'seams',
    'cors', 'problems', 'fast-path', 'tls', 'feed-health',
  ],
})
