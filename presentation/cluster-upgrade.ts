import type { Cluster } from './responses.ts'
import { firstClusterVersion } from '../model/cluster-version.ts'
import type { Node } from './cluster-faults.ts'

/** An upgrade that is not complete. */
export interface Upgrade {
  /** The cluster version after the upgrade. */
  to: number
  /** The members that keep the version from rising. `clusterVersionMax` is null if the member does not respond. */
  waitsFor: { id: string, name: string, clusterVersionMax: number | null }[]
}

/** Returns the cluster version, and the upgrade if a node runs a release that supports a higher version. */
export function findUpgrade (
  cluster: Cluster, nodes: readonly Node[]
): { clusterVersion: number, upgrade: Upgrade | null } {
  const { clusterVersion = firstClusterVersion, clusterVersionSupported = firstClusterVersion } = cluster
  const members = nodes.map(({ id, name = '', clusterVersionMax, health }) => ({
    id,
    name,
    // A responding node with an older release does not report what the members support.
    clusterVersionMax: clusterVersionMax ?? (health === null ? null : health.clusterVersionMax ?? firstClusterVersion),
  }))
  const to = Math.max(clusterVersionSupported, ...members.map(({ clusterVersionMax }) => clusterVersionMax ?? 0))
  // A node that waits to join knows no cluster version yet.
  if (to <= clusterVersion || cluster.members.length === 0) return { clusterVersion, upgrade: null }
  const waitsFor = members.filter(({ clusterVersionMax }) => (clusterVersionMax ?? 0) < to)
  return { clusterVersion, upgrade: { to, waitsFor } }
}

/** Returns the sentences that describe an upgrade. */
export function describeUpgrade (clusterVersion: number, { to, waitsFor }: Upgrade): string[] {
  const state = `The upgrade from cluster version ${clusterVersion} to ${to} is not complete.`
  if (waitsFor.length === 0) return [state, `All members support version ${to}. The leader raises the version next.`]
  return [
    state,
    ...waitsFor.map(({ id, name, clusterVersionMax }) => clusterVersionMax === null
      ? `Node ${name} (${id}) does not respond. Start it with the new release, or remove it.`
      : `Node ${name} (${id}) supports only version ${clusterVersionMax}. Upgrade it, or remove CHANGEWELL_CLUSTER_VERSION_MAX.`),
    'Until the version rises, each node can return to the previous release.',
  ]
}
