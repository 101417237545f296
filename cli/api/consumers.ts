import type { ConsumerList } from '../../model/consumer.ts'
import type { Call } from './call.ts'
import { tenantPath } from './paths.ts'
import { explainMissingConsumers } from './old-node.ts'

/** Returns the consumers of a tenant and its descendants, or of all tenants. */
export async function listConsumers (call: Call, tenant: string | undefined, query: string): Promise<ConsumerList> {
  const path = tenant === undefined ? `/consumers?${query}` : `${tenantPath(tenant)}/consumers?descendants=true&${query}`
  return (await call<ConsumerList>('GET', path).catch(explainMissingConsumers(tenant))).body
}
