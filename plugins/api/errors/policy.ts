import { count } from '../../../lib/amounts.ts'
import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted } from '../../http/problems/words.ts'

/** A setting or a fixed limit forbids the request, so a retry does not help. */
export const policyErrors = {
  ORIGIN_NOT_ALLOWED: {
    status: 403,
    title: 'Origin not allowed',
    detail: ({ origin }) => `Web pages of the origin ${quoted(origin)} cannot use this route. Add the origin to CHANGEWELL_ALLOWED_ORIGINS.`,
    example: { origin: 'https://shop.example' },
  },
  LEASE_LIMIT_REACHED: {
    status: 409,
    title: 'Lease limit reached',
    detail: ({ kind, limit }) => `The limit of ${limit} ${kind} is reached. Nothing was written. Revoke leases or delete keys that are ` +
      'no longer needed, or write keys with ttlSeconds, which has no such limit.',
    example: { kind: 'keys in one lease', limit: 1000 },
  },
  QUOTA_EXCEEDED: {
    // As in RFC 4331. Clients would split the request after 413, ask for credentials after 403, and retry after 503.
    status: 507,
    title: 'Tenant quota exceeded',
    detail: ({ tenant, limit, max, current, added }) => {
      const amount = (number: number): string => count(number, limit === 'keysMax' ? 'key' : 'byte')
      const excess = current === undefined
        ? `This write would exceed the limit of ${amount(max)} for tenant ${quoted(tenant)} and its child tenants (${limit}). `
        : `Tenant ${quoted(tenant)} and its child tenants have ${amount(current)}. This write would add ${added}, but the ` +
          `limit is ${max} (${limit}). `
      return `${excess}Nothing was written. Delete keys that are no longer needed, or ask an administrator to raise the limit ` +
        'with PUT /cluster/settings.'
    },
    example: { tenant: 'acme', limit: 'keysMax', max: 1000, current: 998, added: 3 },
  },
} satisfies Partial<ErrorTable>
