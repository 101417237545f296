import type { ProblemCode, Problems } from '../../../model/problem.ts'
import type { Authored } from '../../../model/types.ts'
import type { Access } from './caller.ts'

type Params = Problems[ProblemCode]

/**
 * Adds the caller's identity and the id of its token to an idempotency key. A caller therefore cannot see or use the
 * idempotency keys of another identity, or of an earlier token. The separator is a space, which no key contains.
 */
export function keyWithIdentity (key: string, { author, attribution }: Authored): string {
  if (author === undefined) return key
  return attribution?.tokenId ? `${key} ${author} ${attribution.tokenId}` : `${key} ${author}`
}

/** Removes error details that the caller may not read, and the identity from an idempotency key. */
export function redactParams (access: Pick<Access, 'can'>, code: ProblemCode, params: Params): Params {
  if (code === 'IDEMPOTENCY_KEY_REUSED') {
    const { key } = params as Problems['IDEMPOTENCY_KEY_REUSED']
    return { key: key.split(' ', 1)[0]! }
  }
  if (code === 'TENANT_NOT_EMPTY') {
    const { tenant } = params as Problems['TENANT_NOT_EMPTY']
    return access.can('read', tenant) ? params : { tenant }
  }
  if (code === 'TENANT_NAME_TOO_LONG') {
    const { tenant = '', limitBytes } = params as Problems['TENANT_NAME_TOO_LONG']
    return access.can('read', tenant) ? params : { limitBytes }
  }
  if (code === 'QUOTA_EXCEEDED') {
    const { tenant, limit, max } = params as Problems['QUOTA_EXCEEDED']
    return access.can('read', tenant) ? params : { tenant, limit, max }
  }
  if (code === 'SCHEMA_VIOLATED') {
    const { violations } = params as Problems['SCHEMA_VIOLATED']
    const visible = violations.filter(({ tenant }) => access.can('read', tenant) || access.can('write', tenant))
    return visible.length === violations.length ? params : { violations: visible, truncated: true }
  }
  return params
}
