import type { ConsumerList } from '../../model/consumer.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { RejectedError, type Call } from './call.ts'
import { tenantPath } from './paths.ts'

/** Returns the consumers of a tenant and its descendants, or of all tenants. */
export async function listConsumers (call: Call, tenant: string | undefined, query: string): Promise<ConsumerList> {
  const path = tenant === undefined ? `/consumers?${query}` : `${tenantPath(tenant)}/consumers?descendants=true&${query}`
  try {
    return (await call<ConsumerList>('GET', path)).body
  } catch (error) {
    if (!(error instanceof RejectedError) || error.code !== 'ROUTE_NOT_FOUND') throw error
    if (tenant === undefined) throw new ExplainedError('the node runs a release that lists only the consumers of one tenant. Name a tenant.')
    throw new ExplainedError('the node runs a release that does not know consumers. Upgrade the cluster.')
  }
}
