import type { FastifyInstance } from 'fastify'
import { Problem } from '../../../model/problem.ts'
import type { TenantNode } from '../../../storage/rows/catalog.ts'
import { sourcesOf, type Source } from '../../../storage/rows/sources.ts'
import { readLineage } from '../../../storage/read/lineage.ts'
import { findPastCollection, findPastTenant, readPastCatalog } from '../../../storage/read/past-catalog.ts'
import { checkKey } from '../../http/checks.ts'
import type { CheckedRequest } from '../../http/fast-path/index.ts'

interface PathNames {
  tenant: string
  collection: string
  key?: string
}

export interface Sources {
  tenant: TenantNode
  /** Never empty. */
  sources: Source[]
}

/**
 * Returns the tenant in the path of a read, and the collections that supply its values. Both paths call it, so add
 * checks of reads here.
 *
 * @param inherits false selects only the tenant's own collection
 * @param hasWaited false if the permissions were checked in this turn of the event loop
 */
export function findSources (
  app: FastifyInstance, request: CheckedRequest, inherits: boolean, hasWaited = true
): Sources {
  const { config, database: { catalog } } = app
  const params = request.params as PathNames
  const tenant = catalog.existingTenant(params.tenant)
  // The tenant may have been renamed during the read barrier.
  if (hasWaited) app.access.of(request).assert('read', params.tenant)
  const collection = catalog.collection(tenant, params.collection)
  const sources = inherits
    ? sourcesOf(catalog, tenant, params.collection)
    : collection === null ? [] : [{ tenant, collection }]
  if (sources.length === 0) throw new Problem('COLLECTION_NOT_FOUND', { tenant: tenant.name, collection: params.collection })
  if (params.key !== undefined) checkKey(params.key, config.keyBytesMax, 'key')
  return { tenant, sources }
}

/**
 * Reads current rows of the result of `findSources`. Starts again if the request refers to other collections by the end
 * of the read.
 */
export async function readSources<Result> (
  app: FastifyInstance, request: CheckedRequest, inherits: boolean, read: (found: Sources) => Promise<Result>
): Promise<Result> {
  const { collection } = request.params as PathNames
  for (;;) {
    const found = findSources(app, request, inherits)
    const watched = { path: found.tenant.path, selects: (name: string) => name === collection }
    const { result, isOutdated } = await app.database.catalogWatch.during(watched, () => read(found))
    if (!isOutdated) return result
  }
}

/** Returns the tenant's own collection at an earlier revision. */
export function findPast (app: FastifyInstance, request: CheckedRequest, revision: number): Promise<Source> {
  return findVisible(app, request, (params) => findPastCollection(app.database, revision, params))
}

/** Like `findSources` with inheritance, but at an earlier revision. */
export function findPastSources (app: FastifyInstance, request: CheckedRequest, revision: number): Promise<Sources> {
  const { database } = app
  return findVisible(app, request, async ({ tenant: reference, collection }) => {
    const current = database.catalog.tenant(reference)
    const existed = current !== null && current.id <= revision
    const catalog = existed
      ? (await readLineage(database, current.path, revision)).catalog
      : await readPastCatalog(database, revision, reference)
    const tenant = existed ? catalog.tenantById(current.id) : findPastTenant(database.catalog, catalog, reference)
    if (tenant === null) throw new Problem('TENANT_NOT_FOUND', { tenant: reference, revision })
    const sources = sourcesOf(catalog, tenant, collection)
    if (sources.length === 0) throw new Problem('COLLECTION_NOT_FOUND', { tenant: reference, collection, revision })
    return { tenant, sources }
  })
}

async function findVisible<Found extends { tenant: TenantNode }> (
  app: FastifyInstance, request: CheckedRequest, search: (params: PathNames) => Promise<Found>
): Promise<Found> {
  const params = request.params as PathNames
  if (params.key !== undefined) checkKey(params.key, app.config.keyBytesMax, 'key')
  const access = app.access.of(request)
  // The tenant may have been renamed during the read barrier, and errors contain its name.
  access.assert('read', params.tenant)
  const found = await search(params)
  // The error must not reveal the name of the tenant.
  if (!access.seesTenant(found.tenant)) access.assert('read', undefined)
  return found
}
