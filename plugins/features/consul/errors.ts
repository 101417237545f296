import type { ErrorTable } from '../../http/problems/render.ts'
import { quoted, retryAfter } from '../../http/problems/words.ts'

export const consulErrors = {
  CONSUL_UNSUPPORTED: {
    status: 501,
    title: 'Consul feature not supported',
    detail: ({ feature }) => `Changewell does not support ${feature}. It has only the key-value API of Consul, without sessions, ` +
      'transactions and service discovery. Disable this feature in the client.',
    example: { feature: 'PUT /v1/session/create' },
  },
  CONSUL_DISABLED: {
    status: 403,
    title: 'Consul API not enabled',
    detail: ({ reason }) => `The key-value API of Consul needs one tenant, but ${reason}. Set CHANGEWELL_CONSUL_TENANT on every ` +
      'node, or send a token with rights on exactly one tenant.',
    example: { reason: 'the request has no valid token' },
  },
  CONSUL_TENANT_MISSING: {
    status: 503,
    title: 'Tenant of the Consul API not found',
    detail: ({ tenant }) => `Tenant ${quoted(tenant)} does not exist on this node. Create the tenant, or correct ` +
      'CHANGEWELL_CONSUL_TENANT or the rights of the token.',
    headers: () => retryAfter(5),
    example: { tenant: 'acme/production' },
  },
  CONSUL_KEY_INHERITED: {
    status: 409,
    title: 'Key is inherited',
    detail: ({ path, from }) => `The key ${quoted(path)} is inherited from tenant ${quoted(from)}. Delete it there, or override it.`,
    example: { path: 'config/application/timeout', from: 'acme' },
  },
} satisfies Partial<ErrorTable>
