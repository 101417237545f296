import type { Caller, Cluster, ClusterHealth } from '../../presentation/responses.ts'
import { get } from './call.ts'

/** Reads the members of the cluster. Only administrators can see their health. */
export async function readCluster ({ admin }: Pick<Caller, 'admin'>, signal: AbortSignal) {
  const [cluster, reports] = await Promise.all([
    get<Cluster>('cluster', signal),
    admin ? get<ClusterHealth>('cluster/health', signal) : { nodes: [] },
  ])
  const reportOf = new Map(reports.nodes.map((node) => [node.id, node]))
  const nodes = cluster.members.map((member) => (
    { ...member, url: `${location.protocol}//${member.apiAddress}`, health: null, ...reportOf.get(member.id) }))
  return { cluster, nodes }
}
