import type { FastifyReply, FastifyRequest } from 'fastify'
import { sendJson } from '../../http/send-json.ts'
import { cleanPath, placeOf, type Selection } from './paths.ts'
import { queryOf, type Query } from './query.ts'
import type { Listing, Reader } from './reader.ts'
import { renderItems } from './render.ts'
import { Scope } from './scope.ts'
import { tenantNameOf } from './tenant.ts'
import { bytesOf } from './values.ts'

/** Responds with a key, the keys below a prefix, or their names. */
export async function getKeys (reader: Reader, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
  const { database, raft, feedHealth } = request.server
  const tenant = tenantNameOf(request, 'read')
  const query = await resolvedQueryOf(reader, request, tenant)
  const { path, keys, recurse, raw } = query
  if (!keys && !recurse) placeOf(path)
  const { items, index, indexMax } = await readBlocking(reader, tenant, query, reply)
  reply.headers({
    // A client that comes from another node keeps its index.
    'x-consul-index': Math.max(index, Math.min(query.index, indexMax)),
    'x-consul-knownleader': String(raft.status.leader !== null),
    'x-consul-lastcontact': query.stale ? Math.round(feedHealth.unreadyMs) : 0,
  })
  if (items.length === 0 && !(keys && path === '')) return reply.code(404).send()
  if (keys) return reply.send(items.map((item) => item.path))
  if (raw && !recurse) return reply.type('text/plain').send(bytesOf(items[0]!.data))
  return sendJson(reply, await renderItems(database.store, items))
}

function selectionOf ({ path, keys, recurse, separator }: Query): Selection {
  return keys ? { path, isPrefix: true, namesOnly: true, separator } : { path, isPrefix: recurse }
}

/** Reads `web//port` as `web/port`, unless keys have the path as it is written. Consul cannot have such keys. */
async function resolvedQueryOf (reader: Reader, request: FastifyRequest, tenant: string): Promise<Query> {
  const query = queryOf(request)
  const path = cleanPath(query.path)
  if (path === query.path) return query
  if (!query.stale) await request.server.raft.readBarrier()
  const { items } = await reader.read(tenant, selectionOf(query), request.owner)
  return items.length > 0 ? query : { ...query, path }
}

/** Waits until the index of the keys exceeds the index in the query, or until the timeout. */
async function readBlocking (reader: Reader, tenant: string, query: Query, reply: FastifyReply): Promise<Listing> {
  const { request, server: { database, raft, feed, feedHealth, access } } = reply
  const selection = selectionOf(query)
  const deadline = performance.now() + query.waitSeconds * 1000
  // A node that is catching up may lack keys that have existed for a long time.
  const isBehind = query.index > database.revision || (raft.status.leader !== null && raft.notReadyReason !== null)
  if (!query.stale || isBehind) await raft.readBarrier()

  const wasStale = feedHealth.staleReason !== null
  const hasBecomeStale = (): boolean => !wasStale && feedHealth.staleReason !== null
  let awaited = query.index
  /** The keys have not changed since the last read, up to this revision. */
  let checked = -1
  const secondsLeft = (): number => (deadline - performance.now()) / 1000
  while (query.index > 0 && secondsLeft() > 0 && !feed.waiters.isOver(reply) && !hasBecomeStale()) {
    assertPermitted()
    const scope = new Scope(database, tenant, selection)
    // The wait starts before the read, so that it misses no change.
    const changed = feed.waiters.wait((change) => scope.concerns(change), scope.revision, secondsLeft(), reply)
    const listing = checked === scope.revision ? null : await readIfNewer()
    if (listing !== null) return listing
    checked = await changed
  }
  // A node that has lost its leader must not confirm that nothing has changed.
  if ((secondsLeft() <= 0 || hasBecomeStale()) && !query.stale) await raft.readBarrier()
  return read()

  function assertPermitted (): void {
    access.of(request).assert('read', tenant)
  }

  async function read (): Promise<Listing> {
    const listing = await reader.read(tenant, selection, request.owner)
    assertPermitted()
    return listing
  }

  async function readIfNewer (): Promise<Listing | null> {
    const listing = await read()
    if (listing.index > awaited) return listing
    // A client that comes from another cluster can send any index. It must still get the next change.
    awaited = listing.index
    return null
  }
}
