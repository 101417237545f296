import { unreachableIn } from '../../../presentation/cluster-faults.ts'
import type { Cluster, Health } from '../../../presentation/responses.ts'
import { nodeTimeoutMs, openCall, RejectedError, type Call } from '../../api/call.ts'

type Identity = Pick<Cluster, 'id' | 'clusterId'>

/**
 * Returns the health of a member, or null if this machine cannot connect to the member. On this machine, the address of
 * a member can belong to another node or program, so the requests have no token and no password.
 */
export async function healthAt (url: string, member: Identity): Promise<Health | null> {
  try {
    const call = await openCall(url, { timeoutMs: nodeTimeoutMs, isAnonymous: true })
    if (await isOtherNode(call, member)) return null
    const health = (await call<Health>('GET', '/health')).body
    // A node with authentication hides its id, but it never reports itself as unreachable.
    return health.reasons.flatMap(unreachableIn).includes(member.id) ? null : health
  } catch {
    return null
  }
}

async function isOtherNode (call: Call, { id, clusterId }: Identity): Promise<boolean> {
  try {
    return (await call<Cluster>('GET', '/cluster')).body.id !== id
  } catch (error) {
    if (!(error instanceof RejectedError)) throw error
    // Error responses have the cluster id, except those of old releases.
    return (error.headers['changewell-cluster-id'] ?? clusterId) !== clusterId
  }
}
