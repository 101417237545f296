/* Reads the rollouts that reach a tenant. Unlike `/rollouts`, this needs no role on their other tenants. */
import { parentOf } from '../../model/names.ts'
import { patternCovers } from '../../model/tenant-pattern.ts'
import {
  inTenant, mergeParts, type ReachedRollout, type RolloutPart,
} from '../../presentation/reached-rollout.ts'
import type { Caller, TenantPage, TenantRollouts } from '../../presentation/responses.ts'
import { nullIfRefused } from './call.ts'
import { tenantPath } from './paths.ts'

/** Returns the body of a GET request. */
export type Get = <Body>(path: string) => Promise<Body>

/** Each of these tenants needs its own requests. */
const rootsMax = 20

export async function readTenantRollouts (
  get: Get, tenant: string, parameters: Record<string, string>
): Promise<RolloutPart[]> {
  const found: RolloutPart[] = []
  for (const query = new URLSearchParams(parameters); ;) {
    const { rollouts, next } = await get<TenantRollouts>(`${tenantPath(tenant)}/rollouts?${query}`)
    found.push(...rollouts)
    if (next === null) return found
    query.set('before', String(next))
  }
}

/** Returns the rollouts that reach some tenants. Omits the tenants for which the node refuses. */
export async function findReachedRollouts (
  get: Get, tenants: string[], parameters: Record<string, string>
): Promise<ReachedRollout[]> {
  const found: ReachedRollout[] = []
  for (const tenant of tenants) {
    const parts = await readTenantRollouts(get, tenant, parameters).catch(nullIfRefused) ?? []
    found.push(...parts.map((part) => inTenant(part, tenant)))
  }
  return mergeParts(found)
}

/** Returns the first of the highest tenants that the caller can read, or null if it reads all tenants. */
export async function readRoots (get: Get): Promise<string[] | null> {
  const { read } = await get<Caller>('/whoami')
  if (read.includes('*')) return null
  const named = read.filter((pattern) => !pattern.includes('*'))
  const page = named.length === read.length ? null : await get<TenantPage>('/tenants').catch(nullIfRefused)
  return [...new Set([...named, ...page?.tenants.map(({ name }) => name) ?? []])]
    .filter((name) => !name.includes('/') || !read.some((pattern) => patternCovers(pattern, parentOf(name))))
    .slice(0, rootsMax)
}
