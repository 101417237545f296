import { isLoopbackHost } from '../../../lib/loopback-host.ts'
import { Type } from '../../../lib/schema-type.ts'
import { validateTenantName } from '../../../model/names.ts'
import { Problem } from '../../../model/problem.ts'
import type { Webhook } from '../../../model/types.ts'
import { checkFault } from '../../http/checks.ts'
import { tenantNameLimits, type Limits } from '../../http/limits.ts'

const hooksMax = 32

const timeoutMsMax = 60_000

/** Headers that the HTTP client sets. */
const ownHeaders = new Set([
  'accept', 'connection', 'content-length', 'content-type', 'expect', 'host', 'keep-alive', 'te', 'trailer', 'transfer-encoding', 'upgrade',
])

const headerName = /^[A-Za-z0-9!#$%&'*+.^_`|~-]{1,128}$/
const headerValue = /^[ -~]{0,4096}$/

const headerLimits: Limits = () => ({
  propertyNames: { pattern: headerName.source, not: { enum: [...ownHeaders] } },
  patternProperties: { '^.*$': { type: 'string', pattern: headerValue.source } },
})

const urlLimits: Limits = () => ({ pattern: '^(https://|http://(localhost|127(\\.[0-9]+){3}|\\[::1\\])([:/?#]|$))' })

export const webhook = Type.Object({
  name: Type.String({ pattern: '^[a-z0-9][a-z0-9-]{0,62}$', description: 'Unique name, used in errors, metrics and logs.' }),
  url: Type.String({ maxLength: 2048, description: 'URL that receives a POST request with the write. It must use https, or http with a loopback address. To trust another CA, set `NODE_EXTRA_CA_CERTS` on each node.', limits: urlLimits }),
  tenant: Type.Optional(Type.String({ description: 'Name of a tenant. Calls the webhook only for writes to this tenant and its child tenants.', limits: tenantNameLimits })),
  inherit: Type.Optional(Type.Boolean({ description: 'Also calls the webhook if an ancestor of `tenant` changes a shared key, or starts or stops sharing a collection. Requires `tenant` and cluster version 3.' })),
  tag: Type.Optional(Type.String({ minLength: 1, description: 'Calls the webhook only for changes with this tag.' })),
  headers: Type.Record(Type.String(), Type.String(), { default: {}, description: 'Headers for each call, such as credentials.', limits: headerLimits }),
  timeoutMs: Type.Integer({ minimum: 10, maximum: timeoutMsMax, default: 2000, description: 'Timeout for each call, in milliseconds.' }),
  onFailure: Type.Union([Type.Literal('fail-closed'), Type.Literal('fail-open')], {
    default: 'fail-closed', description: 'Action if the webhook does not respond. `fail-closed`: reject the write. `fail-open`: accept the write.',
  }),
}, { additionalProperties: false, limits: () => ({ dependentRequired: { inherit: ['tenant'] } }) })

export const webhooks = Type.Array(webhook, {
  maxItems: hooksMax, description: 'Webhooks that the leader calls to approve each write. An update replaces the whole list.',
})

/** @throws Problem INVALID_FIELD */
export function checkWebhooks (hooks: readonly Webhook[]): void {
  const names = new Set<string>()
  hooks.forEach((hook, at) => {
    const fail = (member: string, reason: string): never => {
      throw new Problem('INVALID_FIELD', { field: `/webhooks/${at}/${member}`, reason })
    }
    if (names.has(hook.name)) fail('name', 'is already used by another hook')
    names.add(hook.name)
    checkEndpoint(hook, `/webhooks/${at}`)
    const tenantFault = hook.tenant === undefined ? null : validateTenantName(hook.tenant)
    if (tenantFault !== null) fail('tenant', tenantFault)
    if (hook.inherit !== undefined && hook.tenant === undefined) fail('inherit', 'requires tenant. A hook without a tenant gets all changes')
  })
}

/** @throws Problem INVALID_FIELD */
export function checkEndpoint ({ url, headers }: Pick<Webhook, 'url' | 'headers'>, pointer: string, allowsHttp = false): void {
  checkFault(faultOfUrl(url, allowsHttp), `${pointer}/url`)
  for (const [name, value] of Object.entries(headers)) {
    const field = `${pointer}/headers/${name}`
    // Errors do not include the value, which may be a secret.
    if (!headerName.test(name)) checkFault('is not a valid header name', field)
    if (ownHeaders.has(name.toLowerCase())) checkFault('is set by Changewell and cannot be overridden', field)
    if (!headerValue.test(value)) checkFault('must have at most 4096 characters, only visible ASCII and spaces', field)
  }
}

function faultOfUrl (text: string, allowsHttp: boolean): string | null {
  if (!URL.canParse(text)) return 'is not a valid URL'
  const { protocol, hostname, username, password } = new URL(text)
  if (username !== '' || password !== '') return 'must not contain credentials; send them in headers'
  if (protocol === 'https:') return null
  return protocol === 'http:' && (allowsHttp || isLoopbackHost(hostname)) ? null : 'must use https:, or http: with a loopback address'
}
