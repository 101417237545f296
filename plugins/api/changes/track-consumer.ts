import type { FastifyRequest } from 'fastify'
import { processKey } from '../../consumers/sighting.ts'
import type { EndReason } from '../../feed/stream.ts'

/** Records that a consumer opens a stream, and returns the function for its end. Ignores other readers. */
export function trackConsumer (request: FastifyRequest, isFinite: boolean): ((reason: EndReason) => void) | undefined {
  const { access, consumers, database } = request.server
  const { params, query } = request as Record<'params' | 'query', { tenant?: string }>
  const consumerId = request.headers['changewell-consumer']
  const reference = params.tenant ?? query.tenant
  if (typeof consumerId !== 'string' || reference === undefined) return undefined
  const tenant = database.catalog.tenant(reference)
  if (tenant === null) return undefined
  const key = processKey(tenant.id, access.of(request).identity, consumerId)
  const end = consumers.recorder.openStream(key, tenant.path, request.owner)
  // A replica closes the feed of its tenant when its copy is complete, and may then validate the copy for long.
  const buildsCopy = isFinite || params.tenant !== undefined
  return (reason) => end(reason === 'client' && !buildsCopy)
}
