import type { AccessChange } from './access.ts'
import { Problem } from './problem.ts'
import type { Operation, Proposal } from './types.ts'

/*
 * The cluster version determines which commands the Raft log may contain, and how the state machine applies them. See
 * docs/internals/cluster-version.md.
 */

/** The version of data and nodes that state no version. */
export const firstClusterVersion = 1

/** The highest version that this release can apply. */
export const supportedClusterVersion = 3

/** Returns the lowest cluster version at which all members can apply a command. */
function versionFor (proposal: Proposal): number {
  // Only `VersionRaiser` can raise the version, because it does not pass this check.
  if (proposal.kind === 'cluster-version') return proposal.version
  if (proposal.kind === 'access' && proposal.change.action === 'issuer-set' && 'userinfoKey' in proposal.change.issuer.settings) return 3
  if (describesCredential(proposal) || 'expectedTokens' in proposal) return 3
  if (proposal.kind === 'settings' && proposal.settings.webhooks?.some((hook) => 'inherit' in hook)) return 3
  if (proposal.kind === 'settings' && (proposal.settings.healthChecks ?? proposal.settings.defaultStages)) return 3
  if (proposal.kind === 'access' && proposal.change.action === 'token-expire') return 3
  if (proposal.kind === 'access' && grantsLaterRole(proposal.change)) return 3
  if (proposal.kind === 'access' && 'recipient' in proposal.change) return 3
  if (proposal.kind === 'access' || proposal.kind === 'tokens-used') return 2
  if (proposal.kind === 'expiry' || proposal.kind === 'lease-grant' || proposal.kind === 'lease-revoke') return 2
  if (proposal.kind !== 'write') return 'author' in proposal ? 2 : firstClusterVersion
  if (proposal.expectedCollections !== undefined || proposal.step !== undefined) return 3
  const { skipsSchemas, then, else: otherwise = [] } = proposal
  if (then.some(needsVersion3) || otherwise.some(needsVersion3)) return 3
  return skipsSchemas === true || then.some(needsVersion2) || otherwise.some(needsVersion2) ? 2 : firstClusterVersion
}

function grantsLaterRole (change: AccessChange): boolean {
  const rights = 'token' in change ? change.token.rights : 'rule' in change ? change.rule.rights : {}
  return 'propose' in rights || 'approve' in rights || 'audit' in rights
}

function describesCredential (proposal: Proposal): boolean {
  if (proposal.kind === 'access') return 'token' in proposal.change && proposal.change.token.id !== undefined
  if (proposal.kind === 'lease-grant') return proposal.lease.tokenId !== undefined || proposal.lease.actor !== undefined
  return 'attribution' in proposal
}

function needsVersion3 ({ keepPrevious, ring }: Operation): boolean {
  return keepPrevious === true || ring === true
}

function needsVersion2 ({ type, promotedFrom, ttlSeconds, lease, keepsExpiry }: Operation): boolean {
  return type === 'collection-update' || promotedFrom !== undefined || ttlSeconds !== undefined ||
    lease !== undefined || keepsExpiry !== undefined
}

/** Returns the reason why a cluster with this version must not get the command, or null. */
export function versionRefusal (proposal: Proposal, clusterVersion: number): Problem | null {
  const required = versionFor(proposal)
  return required > clusterVersion ? new Problem('CLUSTER_VERSION_TOO_LOW', { required, clusterVersion }) : null
}
