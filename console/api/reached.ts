/** Reads what has reached the tenants of a caller from tenants that it cannot read. */
import { inTenant, mergeParts, type ReachedRollout } from '../../presentation/reached-rollout.ts'
import type { Caller, TenantHistory, TenantPage, TenantRollouts } from '../../presentation/responses.ts'
import { ApiError, get, url } from './call.ts'
import { canRead } from './caller.ts'
import { callExact } from './exact.ts'
import { withLargePage } from './tenants.ts'

export type PastChange = TenantHistory<string>['changes'][number]
export type { ReachedRollout }

/** Each of these tenants needs its own requests. */
export const rootsMax = 20

/** A page can be empty, so a search ends after this many. */
const pagesMax = 10

/** Returns the highest tenants that the caller can read. A caller who reads all tenants needs none. */
export async function readRoots (caller: Caller, signal: AbortSignal): Promise<string[]> {
  if (caller.read.includes('*')) return []
  const named = caller.read.filter((pattern) => !pattern.includes('*'))
  const { tenants } = named.length === caller.read.length
    ? { tenants: [] }
    : await withLargePage((limit) => get<TenantPage>(`tenants?limit=${limit}`, signal))
  return [...new Set([...named, ...tenants.map(({ name }) => name)])]
    .filter((name) => !name.includes('/') || !canRead(caller, name.slice(0, name.lastIndexOf('/'))))
}

/** Returns the newest changes that have reached a tenant, up to about `count`. */
export async function readReached (
  tenant: string, parameters: Record<string, string>, count: number, signal: AbortSignal
): Promise<{ changes: PastChange[], hasMore: boolean }> {
  const query = new URLSearchParams({ inherit: 'true', ...parameters })
  const changes: PastChange[] = []
  for (let pages = 0; pages < pagesMax && changes.length < count; pages++) {
    const page = await callExact<TenantHistory<string>>(`${url`tenants/${tenant}/history`}?${query}`, { signal }).catch(nullIfMissing)
    changes.push(...page?.changes ?? [])
    if (page?.next == null) return { changes, hasMore: false }
    query.set('before', String(page.next))
  }
  return { changes, hasMore: true }
}

/** Returns the rollouts that reach some tenants, newest first. */
export async function readReachedRollouts (
  tenants: string[], parameters: Record<string, string>, signal: AbortSignal
): Promise<ReachedRollout[]> {
  const parts: ReachedRollout[] = []
  for (const tenant of tenants.slice(0, rootsMax)) {
    const query = new URLSearchParams(parameters)
    for (let pages = 0; pages < pagesMax; pages++) {
      const page = await get<TenantRollouts>(`${url`tenants/${tenant}/rollouts`}?${query}`, signal).catch(nullIfMissing)
      for (const part of page?.rollouts ?? []) parts.push(inTenant(part, tenant))
      if (page?.next == null) break
      query.set('before', String(page.next))
    }
  }
  return mergeParts(parts).sort((a, b) => b.id - a.id)
}

/** A role can name a tenant that does not exist. */
function nullIfMissing (error: unknown): null {
  if (error instanceof ApiError && error.code === 'TENANT_NOT_FOUND') return null
  throw error
}
