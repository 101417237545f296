import { patchTypes } from '../../../model/json/patch/index.ts'
import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted } from '../../http/problems/words.ts'

/** The route or the data does not exist. */
export const notFoundErrors = {
  ROUTE_NOT_FOUND: {
    status: 404,
    title: 'Route not found',
    detail: ({ method, path }) => `Route not found: ${method} ${path}. See /documentation for all routes. Encode a slash in a ` +
      'name as %2F, and configure proxies not to decode it.',
    example: { method: 'GET', path: '/chagnes' },
  },
  METHOD_NOT_ALLOWED: {
    status: 405,
    title: 'Method not allowed',
    detail: ({ method, path, allow }) => `${path} does not support ${method}. Supported methods: ${allow}.`,
    headers: ({ allow }) => allow.includes('PATCH') ? { allow, 'accept-patch': patchTypes.join(', ') } : { allow },
    example: { method: 'PATCH', path: '/changes', allow: 'GET, HEAD, POST' },
  },
  TENANT_NOT_FOUND: {
    status: 404,
    title: 'Tenant not found',
    detail: ({ tenant, deleted, revision }) => revision !== undefined
      ? `Tenant ${quoted(tenant)} did not exist at revision ${revision}. If the tenant was renamed, use its current name.`
      : deleted === true
        ? `The history has no deleted tenant ${quoted(tenant)}. If the tenant still exists, omit deleted=true.`
        : `Tenant ${quoted(tenant)} does not exist. Create it with POST /tenants. Create its parent tenants first.`,
    example: { tenant: 'acme/deployments' },
  },
  COLLECTION_NOT_FOUND: {
    status: 404,
    title: 'Collection not found',
    detail: ({ tenant, collection, deleted, revision }) => revision !== undefined
      ? `Tenant ${quoted(tenant)} had no collection ${quoted(collection)} at revision ${revision}.`
      : deleted === true
        ? `The history has no deleted collection ${quoted(collection)} in tenant ${quoted(tenant)}. If the collection still ` +
        'exists, omit deleted=true.'
        : `Tenant ${quoted(tenant)} has no collection ${quoted(collection)}. ${inheritOrCreate(tenant, 'POST /tenants/{tenant}/collections')}`,
    example: { tenant: 'acme', collection: 'settings' },
  },
  KEY_NOT_FOUND: {
    status: 404,
    title: 'Key not found',
    detail: ({ tenant, collection, key }) => `Key ${quoted(key)} does not exist in collection ${quoted(collection)} of tenant ` +
      `${quoted(tenant)}. ${inheritOrCreate(tenant, 'PUT')}`,
    example: { tenant: 'acme', collection: 'settings', key: 'checkout' },
  },
  LEASE_NOT_FOUND: {
    status: 404,
    title: 'Lease not found',
    detail: ({ lease }) => `Lease ${quoted(lease)} has ended, does not exist, or belongs to another identity. When a lease ends, ` +
      'its keys are deleted. Create a new lease, and write the keys again.',
    example: { lease: '5f1c0e9a7b3d2c41' },
  },
} satisfies Partial<ErrorTable>

/** The advice for a missing key or collection. A write would hide an inherited value, so reading comes first. */
function inheritOrCreate (tenant: string, request: string): string {
  if (!tenant.includes('/')) return `Create it with ${request}.`
  return `If the tenant inherits it, read it with inherit=true. Otherwise, create it with ${request}.`
}
