import type { Health } from '../../../presentation/responses.ts'
import { nodeTimeoutMs, openCall, RejectedError } from '../../api/call.ts'

/**
 * Returns the health of a member, or null if this machine cannot connect to the member. On this machine, the address of
 * a member can belong to another program, so the requests have no token and no password.
 *
 * @param clusterId the cluster that has reported the address
 */
export async function healthAt (url: string, clusterId: string | null): Promise<Health | null> {
  try {
    const call = await openCall(url, { timeoutMs: nodeTimeoutMs, isAnonymous: true })
    // The path does not exist. Error responses have the cluster id, except those of old releases.
    const reportedId = await call('GET', '/cluster-id').then(() => undefined, (error: unknown) => {
      if (error instanceof RejectedError) return error.headers['changewell-cluster-id']
      throw error
    })
    if (reportedId !== undefined && reportedId !== clusterId) return null
    return (await call<Health>('GET', '/health')).body
  } catch {
    return null
  }
}
