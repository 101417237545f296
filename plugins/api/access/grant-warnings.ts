import { tenantRoles, type Grant } from '../../../model/access.ts'
import { Type } from '../../../lib/schema-type.ts'
import type { Catalog } from '../../../storage/rows/catalog.ts'
import { sourcesOf } from '../../../storage/rows/sources.ts'
import type { Access } from '../../auth/callers/caller.ts'

export const warnings = Type.Optional(Type.Array(Type.String(), {
  description: 'Explains to people which of the names refer to a collection instead of a tenant. Absent if there are none.',
}))

/** Bounds the work for a pattern with many stars. */
const examplesMax = 9

/** Returns the field `warnings`. A name of a collection is valid, because a tenant can get this name later. */
export function grantWarnings (grant: Grant, catalog: Catalog, access: Access): { warnings?: string[] } {
  const found = [...new Set(tenantRoles.flatMap((role) => grant[role] ?? []))].flatMap((name) => {
    const places = examplesOf(name, catalog).map((path) => collectionAt(path, catalog))
    // The warning reveals that the collection exists.
    const place = places.find((each) => each !== null && (access.can('read', each.tenant) || access.can('write', each.tenant)))
    if (!place) return []
    const [path, collection, tenant] = [name, place.collection, place.tenant].map((text) => JSON.stringify(text))
    return `${path} is not a tenant, and gives no access to the collection ${collection} of ${tenant}. ` +
      'Roles cover whole tenants: name the tenant, or move the collection to a child tenant.'
  })
  return found.length === 0 ? {} : { warnings: found }
}

/** Replaces the stars of a pattern with some of the existing tenants. */
function examplesOf (pattern: string, catalog: Catalog): string[] {
  let examples: string[][] = [[]]
  for (const segment of pattern.split('/')) {
    examples = examples.flatMap((start) => {
      if (segment !== '*') return [[...start, segment]]
      const children = start.length === 0 ? catalog.topLevel : catalog.tenantByName(start.join('/'))?.children
      const [first, second, third] = children?.keys() ?? []
      return [first, second, third].flatMap((child) => child === undefined ? [] : [[...start, child]])
    }).slice(0, examplesMax)
  }
  return examples.map((segments) => segments.join('/'))
}

/** Returns the collection that a path names, or that contains the key with this path. Null for a tenant. */
function collectionAt (path: string, catalog: Catalog): { tenant: string, collection: string } | null {
  const segments = path.split('/')
  for (let length = segments.length; length > 0; length--) {
    const tenant = catalog.tenant(segments.slice(0, length).join('/'))
    if (tenant === null) continue
    const collection = segments[length]
    const exists = collection !== undefined && sourcesOf(catalog, tenant, collection).length > 0
    return exists ? { tenant: tenant.name, collection } : null
  }
  return null
}
