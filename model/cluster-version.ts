import type { AccessChange } from './access.ts'
import { Problem } from './problem.ts'
import { isTrialStage, type Rollout } from './rollout-record.ts'
import type { Operation, CommandDraft, WriteDraft } from './types.ts'

/*
 * The cluster version determines which commands the Raft log may contain, and how the state machine applies them. See
 * docs/internals/cluster-version.md.
 */

/** The version of data and nodes that state no version. */
export const firstClusterVersion = 1

/** The highest version that this release can apply. */
export const supportedClusterVersion = 6

/** Returns the lowest cluster version at which all members can apply a command. */
function versionFor (draft: CommandDraft): number {
  // Only `VersionRaiser` can raise the version, because it does not pass this check.
  if (draft.kind === 'cluster-version') return draft.version
  if (draft.kind === 'access' && ['auth-enable-permissive', 'auth-enforce'].includes(draft.change.action)) return 6
  if (draft.kind === 'write' && draft.mark?.deletes === true) return 5
  if (draft.kind === 'write' && describesClusterStep(draft)) return 5
  if (draft.kind === 'write' && storesWithdrawal(draft)) return 5
  if (draft.kind === 'guard' || (draft.kind === 'write' && concernsGuards(draft))) return 4
  if (storesPeople(draft) || storesMark(draft)) return 4
  if (draft.kind === 'proposal-erase') return 4
  if (draft.kind === 'write' && draft.attribution?.review?.commit !== undefined) return 4
  if (draft.kind === 'settings' && draft.expectedHash !== undefined) return 4
  if (draft.kind === 'settings' && draft.settings.healthChecks?.some((check) => 'allowHttp' in check)) return 4
  if (draft.kind === 'access' && draft.change.action === 'issuer-set' && 'userinfoKey' in draft.change.issuer.settings) return 3
  if (describesCredential(draft) || 'expectedTokens' in draft) return 3
  if (draft.kind === 'settings' && draft.settings.webhooks?.some((hook) => 'inherit' in hook)) return 3
  if (draft.kind === 'settings' && (draft.settings.healthChecks ?? draft.settings.defaultStages)) return 3
  if (draft.kind === 'access' && draft.change.action === 'token-expire') return 3
  if (draft.kind === 'access' && grantsLaterRole(draft.change)) return 3
  if (draft.kind === 'access' && 'recipient' in draft.change) return 3
  if (draft.kind === 'access' || draft.kind === 'tokens-used') return 2
  if (draft.kind === 'expiry' || draft.kind === 'lease-grant' || draft.kind === 'lease-revoke') return 2
  if (draft.kind !== 'write') return 'author' in draft ? 2 : firstClusterVersion
  if (draft.step !== undefined && usesVersion4('proposal' in draft.step ? draft.step.proposal : draft.step)) return 4
  if (draft.expectedCollections !== undefined || draft.step !== undefined) return 3
  const { skipsSchemas, then, else: otherwise = [] } = draft
  if (then.some(needsVersion3) || otherwise.some(needsVersion3)) return 3
  return skipsSchemas === true || then.some(needsVersion2) || otherwise.some(needsVersion2) ? 2 : firstClusterVersion
}

function describesClusterStep ({ attribution }: WriteDraft): boolean {
  return (attribution?.review?.skippedStages ?? attribution?.review?.automatic) !== undefined
}

function storesWithdrawal ({ step }: WriteDraft): boolean {
  return step !== undefined && 'rollout' in step && step.rollout?.withdrawal !== undefined
}

function usesVersion4 ({ rollout }: { rollout?: Rollout }): boolean {
  if (rollout === undefined) return false
  return (rollout.watchSeconds ?? rollout.trial ?? rollout.retry) !== undefined || rollout.stages.some((stage) => (
    isTrialStage(stage) || stage.source !== undefined))
}

function concernsGuards ({ repair, isBlind, attribution }: WriteDraft): boolean {
  return (repair ?? isBlind ?? attribution?.review?.emergency ?? attribution?.review?.skippedBy) !== undefined
}

function storesMark (draft: CommandDraft): boolean {
  return draft.kind === 'write' && ('mark' in draft || (draft.step !== undefined && 'content' in draft.step && 'mark' in draft.step.content))
}

function storesPeople (draft: CommandDraft): boolean {
  if (draft.kind === 'access') return 'token' in draft.change && draft.change.token.people !== undefined
  const step = draft.kind === 'write' ? draft.step : undefined
  return step !== undefined && 'proposal' in step && step.proposal.author.people !== undefined
}

function grantsLaterRole (change: AccessChange): boolean {
  const rights = 'token' in change ? change.token.rights : 'rule' in change ? change.rule.rights : {}
  return 'propose' in rights || 'approve' in rights || 'audit' in rights
}

function describesCredential (draft: CommandDraft): boolean {
  if (draft.kind === 'access') return 'token' in draft.change && draft.change.token.id !== undefined
  if (draft.kind === 'lease-grant') return draft.lease.tokenId !== undefined || draft.lease.actor !== undefined
  return 'attribution' in draft
}

function needsVersion3 ({ keepPrevious, ring }: Operation): boolean {
  return keepPrevious === true || ring === true
}

function needsVersion2 ({ type, promotedFrom, ttlSeconds, lease, keepsExpiry }: Operation): boolean {
  return type === 'collection-update' || promotedFrom !== undefined || ttlSeconds !== undefined ||
    lease !== undefined || keepsExpiry !== undefined
}

/** Returns the reason why a cluster with this version must not get the command, or null. */
export function versionRefusal (draft: CommandDraft, clusterVersion: number): Problem | null {
  if (draft.kind === 'write' && clusterVersion === supportedClusterVersion) return null
  const required = versionFor(draft)
  return required > clusterVersion ? new Problem('CLUSTER_VERSION_TOO_LOW', { required, clusterVersion }) : null
}

/** @throws Problem CLUSTER_VERSION_TOO_LOW */
export function assertClusterVersion ({ clusterVersion }: { clusterVersion: number }, required: number): void {
  if (clusterVersion < required) throw new Problem('CLUSTER_VERSION_TOO_LOW', { required, clusterVersion })
}
