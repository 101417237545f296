import type { FastifyReply, FastifyRequest } from 'fastify'
import type { Static } from 'typebox'
import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import { timestampText } from '../../model/json/raw-json.ts'
import { Type } from '../../lib/schema-type.ts'
import type { Operation } from '../../model/types.ts'
import type { Catalog } from '../../storage/rows/catalog.ts'
import { requestKey } from '../../storage/rows/keys.ts'
import { written } from '../http/route-schemas.ts'
import type { WriteRequest } from '../writes/index.ts'

export const updated = Type.Object({
  ...written.properties,
  unchanged: Type.Optional(Type.Boolean({
    description: 'True if the collection already had this setting. Nothing was written, and `revision` is the current revision.',
  })),
}, { examples: [{ revision: 1043, timestamp: '2026-11-23T21:45:10.057Z' }] })

/** Returns false if one `collection-update` must be written. Does not pause, so pipelined writes keep their order. */
export function mayBeRepeated (reply: FastifyReply, write: WriteRequest): boolean {
  const { database } = reply.server
  // The response has no socket while an earlier request of the connection is in progress. It can change the setting.
  return reply.raw.socket !== null && database.clusterVersion >= 2 && hasSetting(database.catalog, write.then[0]!)
}

/**
 * Returns the response to one `collection-update` that changes nothing, or null if it must be written.
 *
 * @throws Problem if the write would be rejected, also for existing values that violate its schema
 */
export async function confirmRepeated (
  request: FastifyRequest, write: WriteRequest
): Promise<Static<typeof updated> | null> {
  const { server: app } = request
  const { database } = app
  const draft = app.prepareWrite(request, write)
  await app.raft.readBarrier()
  const { idempotency } = draft
  // A retry gets the response to its first attempt.
  if (idempotency !== undefined && await database.store.get('requests', requestKey(idempotency.key)) !== null) return null
  if (!hasSetting(database.catalog, write.then[0]!)) return null
  // The tenant may have been renamed during the pauses.
  app.access.of(request).assert('write', write.then[0]!.tenant)
  const response = { revision: database.revision, timestamp: timestampText(database.timestamp), unchanged: true }
  await app.seams.schemas.dryRun(draft, { isWanted: () => !request.socket.destroyed })
  return response
}

function hasSetting (catalog: Catalog, { tenant, collection, data }: Operation): boolean {
  const row = catalog.tenant(tenant!)?.collections.get(collection!)
  if (row === undefined) return false
  const update = decodeCollectionUpdate(data!)
  if ('shared' in update) return update.shared === (row.shared === true)
  return row.schemas?.some(({ pattern, text }) => pattern === update.pattern && text === update.schema) === true
}
