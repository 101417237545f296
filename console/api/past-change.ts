import type { TenantHistory } from '../../presentation/responses.ts'
import { ApiError, url } from './call.ts'
import type { Change } from './change.ts'
import { callExact } from './exact.ts'

/**
 * Reads the change of a key with the value that it has replaced or uncovered. Returns null if the names of the change
 * lead to another place, or to none, because of a rename.
 */
export async function readPastChange (
  { tenant, collection, revision }: Change, signal: AbortSignal
): Promise<TenantHistory<string>['changes'][number] | null> {
  try {
    const address = url`tenants/${tenant}/history?collection=${collection}&before=${revision + 1}&limit=1&inherit=true`
    const { changes: [found] } = await callExact<TenantHistory<string>>(address, { signal })
    return found?.revision === revision ? found : null
  } catch (error) {
    if (error instanceof ApiError && [403, 404].includes(error.status)) return null
    throw error
  }
}
