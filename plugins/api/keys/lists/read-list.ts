import type { FastifyInstance, FastifyRequest } from 'fastify'
import { effectiveValues, type EffectiveValue } from '../../../../storage/read/inheritance.ts'
import { readPastKeys } from '../../../../storage/read/past-values.ts'
import { readKeys, type KeysPage, type KeysQuery } from '../../../../storage/read/values.ts'
import type { Source } from '../../../../storage/rows/sources.ts'
import type { Store } from '../../../../storage/rows/store.ts'
import { assertReadable } from '../../past-revision.ts'
import { findPast, findPastSources, findSources, readSources } from '../find.ts'
import type { ListCache } from './list-cache.ts'
import { listPageOf, type ListPage } from './list-page.ts'

export interface ListQuery extends KeysQuery {
  inherits: boolean
  /** Null for the current state. */
  revision: number | null
}

/** Reads a page of the keys in the collection of a request, from memory if possible. */
export async function readList (
  app: FastifyInstance, cache: ListCache, request: FastifyRequest, query: ListQuery
): Promise<ListPage> {
  const { inherits, revision } = query
  if (revision !== null) {
    return listPageOf(await app.responses.inTurn(request, () => readPastPage(app, request, query, revision)))
  }
  const { sources } = findSources(app, request, inherits)
  const cached = cache.page(sources, query, inherits)
  if (cached !== null) return cached
  const page = await app.responses.inTurn(request, () => (
    readSources(app, request, inherits, (found) => readPage(app.database.store, found.sources, query))))
  cache.countStoreReads(sources, page.values.length)
  return listPageOf(page)
}

async function readPage (store: Store, sources: Source[], query: ListQuery): Promise<KeysPage> {
  const { tenant, id } = sources[0]!.collection
  if (!query.inherits) return await readKeys(store, tenant, id, query)
  // One write can change several sources.
  const view = await store.view()
  try {
    return await pageOf(effectiveValues(view, sources, query), query)
  } finally {
    await view.release()
  }
}

async function readPastPage (
  app: FastifyInstance, request: FastifyRequest, query: ListQuery, revision: number
): Promise<KeysPage> {
  const { database } = app
  if (query.inherits) {
    const { tenant, sources } = await findPastSources(app, request, revision)
    const page = await pageOf(effectiveValues(database.store, sources, query, revision), query)
    assertReadable(database, revision, tenant.id, sources)
    return page
  }
  const { tenant, collection } = await findPast(app, request, revision)
  const page = await readPastKeys(database.store, { tenant: tenant.id, collection: collection.id }, revision, query)
  assertReadable(database, revision, tenant.id)
  return page
}

/** Ignores `scanMax`, because `next` must not name a key that an ancestor has deleted. */
async function pageOf (all: AsyncGenerator<EffectiveValue>, { limit, bytesMax }: KeysQuery): Promise<KeysPage> {
  const values: EffectiveValue[] = []
  let bytes = 0
  for await (const value of all) {
    if (values.length === limit || bytes >= bytesMax) return { values, next: values.at(-1)!.key }
    values.push(value)
    bytes += value.data.length + (value.previousJson?.length ?? 0)
  }
  return { values, next: null }
}
