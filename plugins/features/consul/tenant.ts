import type { FastifyRequest } from 'fastify'
import { Problem } from '../../../model/problem.ts'
import type { Catalog, TenantNode } from '../../../storage/rows/catalog.ts'

/**
 * Returns the name of the tenant that a request uses: CHANGEWELL_CONSUL_TENANT if the caller has rights on it, and
 * otherwise the only tenant on which the caller has rights.
 *
 * @throws Problem CONSUL_DISABLED, FORBIDDEN, UNAUTHENTICATED
 */
export function tenantNameOf (request: FastifyRequest, role: 'read' | 'write'): string {
  const { config: { consulTenant }, access: control } = request.server
  const access = control.of(request)
  const { read, write } = access.grant
  const granted = access.identity === null ? [] : [...new Set([...read, ...write])]
  const own = granted.length === 1 && !granted[0]!.split('/').includes('*') ? granted[0]! : ''
  const name = own === '' || access.can('read', consulTenant) || access.can('write', consulTenant) ? consulTenant : own
  if (name === '') {
    const reason = access.identity === null ? 'the request has no valid token' : 'the caller has rights on several tenants'
    throw new Problem('CONSUL_DISABLED', { reason })
  }
  access.assert(role, name)
  return name
}

/** @throws Problem CONSUL_TENANT_MISSING, because clients would read status 404 as an empty configuration */
export function findTenant (catalog: Catalog, name: string): TenantNode {
  const tenant = catalog.tenantByName(name)
  if (tenant === null) throw new Problem('CONSUL_TENANT_MISSING', { tenant: name })
  return tenant
}
