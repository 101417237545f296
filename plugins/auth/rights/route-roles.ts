import type { RouteOptions } from 'fastify'

/**
 * The role that a route requires, set in the route's `config`.
 *
 * - `open`: no role. `any`: any role. `admin`, `metrics`, `audit`: the role with this name.
 * - `read`, `write`: this role on the tenants that `tenant` selects:
 *   `path`: the tenant in the path parameter `tenant`.
 *   `parent`: the parent of the tenant in the path. For a top-level tenant, the role is required on all tenants.
 *   `visible`: the route rejects a request for a hidden tenant and removes hidden tenants from its response.
 *   `body`: the request body names the tenants, and `app.write` checks each tenant.
 */
export type RouteRule =
  { role: 'open' | 'any' | 'admin' | 'metrics' | 'audit', tenant?: undefined } |
  { role: 'read', tenant: 'path' | 'visible' } |
  { role: 'write', tenant: 'path' | 'parent' | 'body' }

export type RouteRole = RouteRule['role']

export type RouteWithRule = { method: string, url: string } & RouteRule

declare module 'fastify' {
  interface FastifyContextConfig {
    role?: RouteRole
    tenant?: RouteRule['tenant']
    /** True for the only route that can change access while authentication is off. */
    enablesAuth?: true
  }
}

const tenantOptions: Record<RouteRole, readonly (string | undefined)[]> = {
  open: [undefined],
  any: [undefined],
  admin: [undefined],
  metrics: [undefined],
  audit: [undefined],
  read: ['path', 'visible'],
  write: ['path', 'parent', 'body'],
}

/**
 * Returns the rule of a new route.
 *
 * @throws {Error} when the rule is missing or incomplete, so that no route is left unprotected by mistake
 */
export function ruleOf ({ method, url, config }: RouteOptions): RouteWithRule {
  const { role, tenant } = config ?? {}
  const allowed = role === undefined ? undefined : tenantOptions[role]
  if (role !== undefined && allowed === undefined) {
    throw new Error(`route ${String(method)} ${url} has no valid access rule; replace the role ${role} with one of ${Object.keys(tenantOptions).join(', ')}`)
  }
  if (allowed?.includes(tenant) !== true) {
    throw new Error(`route ${String(method)} ${url} has no valid access rule; set config.role (${Object.keys(tenantOptions).join(', ')}), ` +
      'and for read and write also config.tenant (path, parent, visible or body); see plugins/auth/rights/route-roles.ts')
  }
  if ((tenant === 'path' || tenant === 'parent') && !url.includes('/:tenant')) throw new Error(`route ${String(method)} ${url} has no :tenant parameter in its path`)
  return { method: String(method), url, role, tenant } as RouteWithRule
}
