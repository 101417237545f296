import type { FastifyReply, FastifyRequest } from 'fastify'
import { invalidField } from '../../../../../model/problem.ts'
import type { TenantNode } from '../../../../../storage/rows/catalog.ts'
import type { Report } from '../../consumers/reports.ts'
import { pickOf, processKey, programOf } from '../../consumers/sighting.ts'
import type { EndReason, StreamTrial } from '../../../../feed/stream.ts'
import { framingOfRequest } from '../../../../api/changes/query.ts'

interface Consumer {
  /** See `processKey`. */
  key: string
  tenant: TenantNode
  /** The stream builds the copy of a replica. */
  isForCopy: boolean
}

/** A new process waits this long for the leader. The libraries open with their copy on disk after two seconds. */
const admissionMs = { withCopy: 1500, withoutCopy: 4000 }

/** A stream with one of these parameters has only a part of the tenant. */
const filters = ['descendants', 'collection', 'key', 'tag', 'author', 'deleted']

/** Returns null if the request names no tenant that exists. */
export function tenantOfFeed (request: FastifyRequest): TenantNode | null {
  const { params, query } = request as Record<'params' | 'query', { tenant?: string }>
  const reference = params.tenant ?? query.tenant
  return reference === undefined ? null : request.server.database.catalog.tenant(reference)
}

function consumerOf (request: FastifyRequest): Consumer | undefined {
  const consumerId = request.headers['changewell-consumer']
  const tenant = typeof consumerId === 'string' ? tenantOfFeed(request) : null
  if (tenant === null) return undefined
  const key = processKey(tenant.id, request.server.access.of(request).identity, consumerId as string)
  return { key, tenant, isForCopy: 'tenant' in (request.params as object) }
}

/** Records that a consumer opens a stream, and returns the function for its end. Ignores other readers. */
export function trackConsumer (request: FastifyRequest, isFinite: boolean): ((reason: EndReason) => void) | undefined {
  const consumer = consumerOf(request)
  if (consumer === undefined) return undefined
  const end = request.server.consumers.recorder.openStream(consumer.key, consumer.tenant.path, request.owner)
  // A replica closes the feed of its tenant when its copy is complete, and may then validate the copy for long.
  const buildsCopy = isFinite || consumer.isForCopy
  return (reason) => end(reason === 'client' && !buildsCopy)
}

/**
 * Records that a consumer accepts trials, and returns those of its stream. Ignores other readers. A new process first
 * gets the chance to take the place of a picked one.
 *
 * @throws Problem INVALID_FIELD
 */
export async function admitToTrials (request: FastifyRequest, reply: FastifyReply): Promise<StreamTrial | undefined> {
  const { access, consumers: { recorder }, feed, raft, responses, trials: { delivery } } = request.server
  const query = request.query as Record<string, unknown>
  const header = request.headers['changewell-trials']
  const consumer = typeof header === 'string' ? consumerOf(request) : undefined
  if (consumer === undefined || framingOfRequest(request) !== 'ndjson' || filters.some((name) => name in query)) return undefined
  const { key, tenant: { id: tenantId, path } } = consumer
  const { id, name, instance } = parseAnnouncement(header as string)
  const { identity } = access.of(request)
  const inherit = query.inherit === true
  const pick = pickOf(tenantId, id)
  const announced: Report = { name, instance, inherit, revision: 0, intervalSeconds: 1, tenants: path, streamKey: key }
  if (identity !== null) announced.identity = identity
  const isNew = recorder.announce(announced, request.owner, pick)
  const rollouts = isNew && consumer.isForCopy ? delivery.rolloutsIn(programOf(announced)) : []
  if (rollouts.length > delivery.rolloutsOf(pick).length) {
    // Without an answer in time, the process gets the trial a moment after its start.
    const waitMs = query.since === '0' ? admissionMs.withoutCopy : admissionMs.withCopy
    const revision = await raft.leaderQueries.ask('rollout-look', { rollouts, waitMs }, 1.2 * waitMs).catch(() => 0)
    await feed.reach(revision as number, 1, reply)
  }
  const { owner } = request
  return delivery.open({
    pick,
    path,
    inherit,
    inTurn: (read) => responses.turns.run(owner, read),
    onTrial: (trial) => recorder.setTrial(key, trial),
  })
}

function parseAnnouncement (header: string): Record<'id' | 'name' | 'instance', string> {
  const { id = '', name = '', instance = '' } = Object.fromEntries(new URLSearchParams(header))
  const isLabel = (text: string): boolean => /^\P{Cc}{0,128}$/u.test(text)
  if (/^[\w-]{16,64}$/.test(id) && name !== '' && isLabel(name) && isLabel(instance)) return { id, name, instance }
  throw invalidField('changewell-trials', 'must have an `id` like the header Changewell-Consumer, and the `name` and `instance` of the reports')
}
