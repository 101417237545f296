import { ExplainedError } from '../../lib/explained-error.ts'
import type { Target } from './target.ts'

/** Paths of the HTTP API, with encoded names. */

export function tenantPath (tenant: string): string {
  return `/tenants/${encodeURIComponent(tenant)}`
}

export function collectionPath ({ tenant, collection }: Target): string {
  return `${tenantPath(tenant)}/collections/${encodeURIComponent(collection)}`
}

export function keyPath (target: Target, key: string): string {
  // A URL would lose such a segment, and refer to another route.
  if (key === '.' || key === '..') throw new ExplainedError(`a key cannot have the name '${key}'. Choose another name.`)
  return `${collectionPath(target)}/keys/${encodeURIComponent(key)}`
}
