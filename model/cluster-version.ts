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

type DraftOf<Kind> = Extract<CommandDraft, { kind: Kind }>

/**
 * Returns the lowest cluster version at which all members can apply a command. It is the highest
 * version that a part of the command needs, so each function below tests its newest fields first.
 */
function versionFor (draft: CommandDraft): number {
  const versionOfAuthor = 'attribution' in draft ? 3 : firstClusterVersion
  return Math.max(versionOfAuthor, versionOfContent(draft))
}

function versionOfContent (draft: CommandDraft): number {
  switch (draft.kind) {
    case 'write':
      return Math.max(versionOfWrite(draft), versionOfReview(draft), versionOfStep(draft))
    case 'access':
      return versionOfAccess(draft)
    case 'settings':
      return versionOfSettings(draft)
    case 'cluster-version':
      // Only `VersionRaiser` can raise the version, because it does not pass this check.
      return draft.version
    case 'guard':
      return 'requireTrial' in draft.change ? 6 : 4
    case 'proposal-erase':
      return 4
    case 'lease-grant':
      return hasAny(draft.lease, 'tokenId', 'actor') ? 3 : 2
    case 'lease-revoke':
    case 'expiry':
    case 'tokens-used':
      return 2
    default:
      return 'author' in draft ? 2 : firstClusterVersion
  }
}

function versionOfWrite (draft: WriteDraft): number {
  const { then, else: otherwise = [] } = draft
  if (draft.mark?.deletes === true) return 5
  if ('mark' in draft || hasAny(draft, 'repair', 'isBlind')) return 4
  if (draft.expectedCollections !== undefined) return 3
  if (then.some(needsVersion3) || otherwise.some(needsVersion3)) return 3
  if (then.some(needsVersion2) || otherwise.some(needsVersion2)) return 2
  return draft.skipsSchemas === true ? 2 : firstClusterVersion
}

function needsVersion3 ({ keepPrevious, ring }: Operation): boolean {
  return keepPrevious === true || ring === true
}

function needsVersion2 (operation: Operation): boolean {
  if (operation.type === 'collection-update') return true
  return hasAny(operation, 'promotedFrom', 'ttlSeconds', 'lease', 'keepsExpiry')
}

function versionOfReview ({ attribution }: WriteDraft): number {
  const review = attribution?.review
  if (review === undefined) return firstClusterVersion
  if (hasAny(review, 'skippedStages', 'automatic')) return 5
  return hasAny(review, 'emergency', 'skippedBy', 'commit') ? 4 : 3
}

/** A step creates or updates a proposal or a rollout. */
function versionOfStep ({ step }: WriteDraft): number {
  if (step === undefined) return firstClusterVersion
  if (!('proposal' in step)) return versionOfRollout(step.rollout)
  const needsVersion4 = step.proposal.author.people !== undefined || 'mark' in step.content
  return Math.max(needsVersion4 ? 4 : 3, versionOfRollout(step.proposal.rollout))
}

function versionOfRollout (rollout: Rollout | undefined): number {
  if (rollout === undefined) return 3
  if (hasAny(rollout, 'results', 'expect', 'requests')) return 6
  if (rollout.trial && hasAny(rollout.trial, 'repairing', 'returned', 'alarms')) return 6
  if (rollout.withdrawal !== undefined) return 5
  if (hasAny(rollout, 'watchSeconds', 'trial', 'retry')) return 4
  return rollout.stages.some((stage) => isTrialStage(stage) || stage.source !== undefined) ? 4 : 3
}

function versionOfAccess (draft: DraftOf<'access'>): number {
  const { change } = draft
  if (change.action === 'auth-enable-permissive' || change.action === 'auth-enforce') return 6
  if ('token' in change && change.token.people !== undefined) return 4
  if ('token' in change && change.token.id !== undefined) return 3
  if ('token' in change && hasLaterRole(change.token.rights)) return 3
  if ('rule' in change && hasLaterRole(change.rule.rights)) return 3
  if ('issuer' in change && 'userinfoKey' in change.issuer.settings) return 3
  if ('recipient' in change || change.action === 'token-expire') return 3
  return 'expectedTokens' in draft ? 3 : 2
}

function hasLaterRole (rights: object): boolean {
  return 'propose' in rights || 'approve' in rights || 'audit' in rights
}

function versionOfSettings (draft: DraftOf<'settings'>): number {
  const { settings } = draft
  if (draft.expectedHash !== undefined) return 4
  if (settings.healthChecks?.some((check) => 'allowHttp' in check)) return 4
  if (hasAny(settings, 'healthChecks', 'defaultStages')) return 3
  if (settings.webhooks?.some((hook) => 'inherit' in hook)) return 3
  return 'author' in draft ? 2 : firstClusterVersion
}

function hasAny<Fields> (fields: Fields, ...names: Array<keyof Fields>): boolean {
  return names.some((name) => fields[name] !== undefined)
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
