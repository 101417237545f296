import type { FastifyRequest } from 'fastify'
import type { Catalog } from '../../../storage/rows/catalog.ts'
import type { Database } from '../../../storage/database/database.ts'
import { allChanges, type Filter } from '../../../storage/read/history.ts'
import { findDeleted } from '../../../storage/read/past-catalog.ts'
import { invalidField, Problem } from '../../../model/problem.ts'
import { sourcesOf } from '../../../storage/rows/sources.ts'
import type { EffectiveQuery } from '../../feed/effective-source.ts'
import type { Framing } from '../../feed/tail.ts'
import { asksForWebSocket } from '../../http/websocket.ts'

export interface FilterQuery {
  tenant?: string
  descendants?: boolean
  collection?: string
  key?: string
  tag?: string[]
  author?: string
  deleted?: boolean
}

/**
 * Converts the query to a filter by ids.
 *
 * @throws Problem TENANT_NOT_FOUND, COLLECTION_NOT_FOUND; INVALID_FIELD if the parameters cannot be combined
 */
export async function filterOf (database: Database, query: FilterQuery): Promise<Filter> {
  const { tenant, descendants, collection, key, tag, author, deleted } = query
  checkPlace(query)
  if (descendants === true && tenant === undefined) throw invalidField('descendants', 'requires tenant')
  if (descendants === true && collection !== undefined) {
    throw invalidField('descendants', 'cannot be combined with collection, because a collection belongs to one tenant')
  }
  if (deleted === true && tenant === undefined) throw invalidField('deleted', 'requires tenant')
  const filter = {
    ...allChanges,
    descendants: descendants === true,
    key: key ?? null,
    tags: tag ?? [],
    author: author ?? null,
  }
  if (tenant === undefined) return filter
  const ids = deleted === true
    ? await findDeletedIds(database, tenant, collection)
    : findIds(database.catalog, tenant, collection)
  return { ...filter, ...ids }
}

/**
 * Converts a query with `inherit=true`. It selects the collection by name, because its sources have different ids.
 *
 * @throws Problem as `filterOf`
 */
export function effectiveQueryOf (catalog: Catalog, query: FilterQuery): EffectiveQuery {
  const { tenant, collection = null, key = null, tag: tags = [], author = null } = query
  if (tenant === undefined) throw invalidField('inherit', 'requires tenant')
  checkPlace(query)
  if (query.descendants === true) throw invalidField('inherit', 'cannot be combined with descendants. Read one feed for each tenant')
  if (query.deleted === true) throw invalidField('inherit', 'cannot be combined with deleted')
  const node = catalog.existingTenant(tenant)
  if (collection !== null && sourcesOf(catalog, node, collection).length === 0) {
    throw new Problem('COLLECTION_NOT_FOUND', { tenant: node.name, collection })
  }
  return { path: node.path, reference: tenant, collection, key, tags, author, startedAt: 0 }
}

function checkPlace ({ tenant, collection, key }: FilterQuery): void {
  if (collection !== undefined && tenant === undefined) throw invalidField('collection', 'requires tenant')
  if (key !== undefined && collection === undefined) throw invalidField('key', 'requires tenant and collection')
}

function findIds (catalog: Catalog, tenant: string, collection: string | undefined): Pick<Filter, 'tenant' | 'collection'> {
  const node = catalog.existingTenant(tenant)
  const row = collection === undefined ? null : catalog.collection(node, collection)
  if (collection !== undefined && row === null) throw new Problem('COLLECTION_NOT_FOUND', { tenant: node.name, collection })
  return { tenant: node.id, collection: row?.id ?? 0 }
}

async function findDeletedIds (
  database: Database, tenant: string, collection: string | undefined
): Promise<Pick<Filter, 'tenant' | 'collection'>> {
  const found = await findDeleted(database, tenant, collection)
  if (found !== null) return { tenant: found.tenant.id, collection: found.collection?.id ?? 0 }
  if (collection === undefined || database.catalog.tenant(tenant) === null) throw new Problem('TENANT_NOT_FOUND', { tenant, deleted: true })
  throw new Problem('COLLECTION_NOT_FOUND', { tenant, collection, deleted: true })
}

/** Returns a problem if the tenant or collection of the filter was deleted, and null otherwise. */
export function deletedProblem (catalog: Catalog, filter: Filter, { tenant = '', collection = '' }: FilterQuery): Problem | null {
  const node = catalog.tenantById(filter.tenant)
  if (node === null) return new Problem('TENANT_NOT_FOUND', { tenant })
  // A new collection with the same name has another id.
  if (filter.collection === 0 || catalog.collection(node, collection)?.id === filter.collection) return null
  return new Problem('COLLECTION_NOT_FOUND', { tenant: node.name, collection })
}

/**
 * Returns the revision after which the feed starts, or null to start after the newest revision. `Last-Event-ID`
 * overrides `since`, because a reconnecting browser sends both.
 *
 * @throws Problem INVALID_FIELD
 */
export function sinceOf (since: string | undefined, lastEventId: string | undefined): number | null {
  const [field, text] = lastEventId === undefined ? ['since', since] : ['last-event-id', lastEventId]
  if (text === undefined) return 0
  if (text === 'now') return null
  if (!/^(0|[1-9][0-9]{0,15})$/.test(text) || !Number.isSafeInteger(Number(text))) {
    throw invalidField(field ?? '', 'must be a revision (an integer from 0) or `now`')
  }
  return Number(text)
}

/** Returns the long poll timeout in seconds, from `block` or `Prefer: wait=` (RFC 7240, section 4.3). */
export function waitSecondsOf (block: number | undefined, prefer: string | undefined, secondsMax: number): number {
  const preferred = /(?:^|[,;\s])wait\s*=\s*"?(\d+)"?(?=$|[,;\s])/i.exec(prefer ?? '')?.[1]
  if (block === undefined && preferred !== undefined) return Math.min(Number(preferred), secondsMax)
  if (block !== undefined && block > secondsMax) throw invalidField('block', `must be at most ${secondsMax} seconds (CHANGEWELL_BLOCK_SECONDS_MAX)`)
  return block ?? 0
}

export function prefersUntilEnd (prefer = ''): boolean {
  return /(?:^|,)\s*until-end\s*(?:$|[,;])/i.test(prefer)
}

/** A browser cannot set `Accept` for a WebSocket. */
export function framingOfRequest (request: FastifyRequest): Framing | 'page' {
  return asksForWebSocket(request) ? 'ndjson' : framingOf(request.headers.accept)
}

/**
 * Selects a page or a stream format from the `Accept` header (RFC 9110, section 12.5.1). For each format, the most
 * specific range applies, and q=0 excludes the format. The format with the highest q wins. If several formats have the
 * same q, the first range in the header wins. Parameters other than `q` are ignored.
 *
 * @throws Problem NOT_ACCEPTABLE if the header accepts no format
 */
export function framingOf (accept: string | undefined): Framing | 'page' {
  if (accept === undefined) return 'page'
  const ranges = accept.split(',').map(rangeOf).filter(({ type }) => type !== '')
  if (ranges.length === 0) return 'page'
  let best: { framing: Framing | 'page', q: number, at: number } | null = null
  for (const [type, framing] of framings) {
    const names = [type, `${type.split('/', 1)[0]}/*`, '*/*']
    const range = names.map((name) => ranges.find((each) => each.type === name)).find((found) => found !== undefined)
    if (range === undefined || !(range.q > 0)) continue
    const at = ranges.indexOf(range)
    if (best === null || range.q > best.q || (range.q === best.q && at < best.at)) best = { framing, q: range.q, at }
  }
  if (best === null) throw new Problem('NOT_ACCEPTABLE', { accept })
  return best.framing
}

function rangeOf (part: string): { type: string, q: number } {
  const [type = '', ...parameters] = part.split(';').map((text) => text.trim().toLowerCase())
  const q = parameters.find((parameter) => parameter.startsWith('q='))
  return { type, q: q === undefined ? 1 : Number(q.slice(2)) }
}

/** Media types of the formats, in order of preference for wildcard ranges. */
const framings: Array<[type: string, framing: Framing | 'page']> = [
  ['application/json', 'page'],
  ['text/event-stream', 'sse'],
  ['application/x-ndjson', 'ndjson'],
]
