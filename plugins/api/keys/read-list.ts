import type { FastifyInstance, FastifyRequest } from 'fastify'
import { effectiveValues, type EffectiveValue } from '../../../storage/read/inheritance.ts'
import { readPastKeys } from '../../../storage/read/past-values.ts'
import { readKeys, type KeysPage, type KeysQuery } from '../../../storage/read/values.ts'
import { assertReadable } from '../past-revision.ts'
import { find, findPast, findPastSources, findSources } from './find.ts'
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
  const sources = revision === null ? findSources(app, request, inherits).sources : null
  const cached = sources === null ? null : cache.page(sources, query, inherits)
  if (cached !== null) return cached
  const page = await (inherits ? readEffectiveList : readOwnList)(app, request, query, revision)
  if (sources !== null) cache.countStoreReads(sources, page.values.length)
  return listPageOf(page)
}

async function readOwnList (
  app: FastifyInstance, request: FastifyRequest, query: KeysQuery, revision: number | null
): Promise<KeysPage> {
  const { database } = app
  const { tenant, collection } = revision === null ? find(app, request) : await findPast(app, request, revision)
  if (revision === null) return await readKeys(database.store, tenant.id, collection.id, query)
  const page = await readPastKeys(database.store, { tenant: tenant.id, collection: collection.id }, revision, query)
  assertReadable(database, revision, tenant.id)
  return page
}

/** Like `readOwnList`, but with inherited keys. */
async function readEffectiveList (
  app: FastifyInstance, request: FastifyRequest, query: KeysQuery, revision: number | null
): Promise<KeysPage> {
  const { database } = app
  if (revision !== null) {
    const { tenant, sources } = await findPastSources(app, request, revision)
    const page = await pageOf(effectiveValues(database.store, sources, query, revision), query)
    assertReadable(database, revision, tenant.id, sources)
    return page
  }
  for (;;) {
    const before = findSources(app, request, true).sources
    const view = await database.store.view()
    try {
      const { sources } = findSources(app, request, true)
      // Otherwise, the view can contain values that were not shared.
      const isSame = sources.length === before.length &&
        sources.every(({ collection }, at) => collection === before[at]!.collection)
      if (isSame) return await pageOf(effectiveValues(view, sources, query), query)
    } finally {
      await view.release()
    }
  }
}

/** Ignores `scanMax`, because `next` must not name a key that an ancestor has deleted. */
async function pageOf (all: AsyncGenerator<EffectiveValue>, { limit, bytesMax }: KeysQuery): Promise<KeysPage> {
  const values: EffectiveValue[] = []
  let bytes = 0
  for await (const value of all) {
    if (values.length === limit || bytes >= bytesMax) return { values, next: values.at(-1)!.key }
    values.push(value)
    bytes += value.data.length
  }
  return { values, next: null }
}
