import { useEffect } from 'preact/hooks'
import type { Collection, CollectionPage, Tenant, TenantPage } from '../../presentation/responses.ts'
import { get, url, type ApiError } from './call.ts'
import { usePages, type Pages } from './load.ts'

/** Loads all tenants that the caller can read. Starts again when an input changes. */
export function useTenants (inputs: unknown[] = []): Pages<Tenant> {
  const pages = usePages<Tenant, string>(async (after, signal) => {
    const { tenants, next } = await withLargePage((limit) => get<TenantPage>(
      `tenants?${new URLSearchParams({ limit, ...after !== null && { after } })}`, signal))
    return { items: tenants, next }
  }, inputs)
  useEffect(pages.more, [pages.items.length])
  return pages
}

/** Reads a page of 1,000 items, or of 100 if the node is configured for smaller pages. */
export function withLargePage<Page> (read: (limit: string) => Promise<Page>): Promise<Page> {
  return read('1000').catch((reason: ApiError) => {
    if (reason.code === 'INVALID_FIELD') return read('100')
    throw reason
  })
}

/** Reads the own and the inherited collections of a tenant. */
export async function readCollections (tenant: string, signal: AbortSignal): Promise<Collection[]> {
  const found: Collection[] = []
  let after: string | null = ''
  while (after !== null) {
    const page: CollectionPage = await get(
      url`tenants/${tenant}/collections?inherit=true` + (after === '' ? '' : url`&after=${after}`), signal)
    found.push(...page.collections)
    after = page.next
  }
  return found
}

export function isBelow (tenant: string, ancestor: string): boolean {
  return tenant.startsWith(`${ancestor}/`)
}
