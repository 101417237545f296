/* The replicated tokens, rules and issuers, and the audit log. Times are in milliseconds since 1970. */
import type { CommitFields } from './commit.ts'
import type { Person } from './person.ts'
import type { RecipientRecord } from './sealed/recipient.ts'

/** The modes of access control, in their only order. Every caller has all permissions before the last one. */
export const accessModes = ['off', 'permissive', 'enforced'] as const

export type AccessMode = typeof accessModes[number]

/** A set of rights. */
export interface Grant {
  /**
   * Names or patterns of the tenants on which the role is granted. The role also applies to their child tenants. `*`
   * stands for all tenants and for changes without a tenant.
   */
  read: readonly string[]
  write: readonly string[]
  admin: boolean
  metrics: boolean
  /** These three roles need cluster version 3, and are absent unless they are granted. */
  propose?: readonly string[]
  approve?: readonly string[]
  audit?: boolean
}

/** The roles that are granted on tenants. */
export const tenantRoles = ['read', 'write', 'propose', 'approve'] as const

/** The roles that are granted for the whole cluster. */
export const clusterRoles = ['admin', 'metrics', 'audit'] as const

export const allRights: Grant = { read: ['*'], write: ['*'], admin: true, metrics: true }

/** A caller without a token whose rights limit the tokens that it has created. */
export interface Sponsor {
  source: 'file' | 'certificate' | 'issuer' | 'plugin'
  /** The identity in the files, in the certificate or of the plugin, or the name of the issuer. */
  name: string
  /** The subjects that had a rule when the token was created. */
  subjects: string[]
}

export interface TokenRecord {
  name: string
  /** Distinguishes tokens with the same name. A rotation keeps it. Absent if created before cluster version 3. */
  id?: string
  rights: Grant
  /** SHA-256 of the secret, as hex digits. */
  hash: string
  /** The secret before the last rotation. */
  previous?: { hash: string, expiresAt: number }
  expiresAt: number | null
  /** Identity of the caller that created the token, or that took it over by a rotation. */
  creator: string | null
  /** The name of the creator, if it is a token. A token is revoked together with its parent. */
  parent?: string
  sponsor?: Sponsor
  /** The root of the creator, if that is another identity. The state machine sets it from cluster version 3. */
  root?: string
  /** The roots before other callers took the token over. They may still know one of its secrets, or of its tokens. */
  formerRoots?: string[]
  /** The people who have received one of its secrets. Needs cluster version 4. */
  people?: Person[]
  createdAt: number
  lastUsedAt?: number
}

/** Describes the credential of a caller, in addition to its identity. Needs cluster version 3. */
export interface Attribution {
  /** Set if the caller has a token of the cluster. Empty if that token has no id. */
  tokenId?: string
  /** The identity that is responsible for the token, unless the token is its own root. */
  root?: string
  /** The person who has started a CI job. */
  actor?: string
  review?: Review
}

/** The fields by which the changes of a write refer to their proposal and their commit. */
export interface Review extends CommitFields {
  /** The id of an approved proposal. */
  proposal?: number
  approver?: string
  /** The root of the approver, if that is another identity. */
  approverRoot?: string
  rollout?: number
  /** The id of the proposal or the rollout that the write takes back. */
  undoneProposal?: number
  /** The reason of an emergency write. This field and the next need cluster version 4. */
  emergency?: string
  /** The caller that has finished the rollout before the end of its stages. */
  skippedBy?: string
  /** The number of stages that no consumer could try. This field and the next need cluster version 5. */
  skippedStages?: number
  /** The cluster has taken values back. The command has the author of the rollout, but its changes have none. */
  automatic?: boolean
}

/** The records on which a check of rights depends. */
export interface AccessCheck {
  /** The epoch at which the rights of the author were checked. The command is rejected in a later epoch. */
  epoch: number
  /**
   * With this list, a later epoch rejects the command only if a rule, an issuer or one of these tokens has changed.
   * Needs cluster version 3.
   */
  expectedTokens?: ExpectedToken[]
}

/** A token that the checks of a change have read. Without `hash`, the token may have been rotated since. */
export interface ExpectedToken {
  name: string
  id: string
  hash?: string
}

export interface RuleRecord {
  subject: string
  rights: Grant
}

export interface IssuerRecord {
  name: string
  /** The database does not interpret the settings. */
  settings: Record<string, unknown>
}

export interface RecipientChange {
  action: 'recipient-add' | 'recipient-delete'
  recipient: RecipientRecord
  /** The name of the tenant, for errors and the audit log. */
  tenant: string
}

export type AccessChange =
  RecipientChange |
  { action: 'auth-enable' | 'auth-enable-permissive' | 'token-create' | 'token-rotate', token: TokenRecord } |
  { action: 'auth-enforce' } |
  { action: 'token-revoke' | 'issuer-delete', name: string } |
  /** Deletes those of the tokens that have ended. Only the leader proposes this change. */
  { action: 'token-expire', names: string[] } |
  { action: 'rule-set', rule: RuleRecord } |
  { action: 'rule-delete', subject: string } |
  /** Creates the key that signs login tokens, unless it exists. */
  { action: 'login-key-create', key: string } |
  /** `details` is for the audit log, and must not contain secrets. */
  { action: 'issuer-set', issuer: IssuerRecord, details: Record<string, unknown> }

export const accessActions: ReadonlyArray<AccessChange['action']> = [
  'auth-enable', 'token-create', 'token-rotate', 'token-revoke', 'rule-set', 'rule-delete', 'issuer-set', 'issuer-delete',
  'login-key-create', 'token-expire', 'recipient-add', 'recipient-delete', 'auth-enable-permissive', 'auth-enforce',
]

export const auditActions = [
  ...accessActions, 'settings-update', 'protect', 'unprotect', 'freeze', 'unfreeze', 'hook-set', 'hook-delete',
  'member-add', 'member-update', 'member-remove', 'cluster-restore', 'proposal-erase',
] as const

export interface AuditRecord {
  /** Counts the records from 1. */
  id: number
  timestamp: number
  /** The revision of the data at that time. */
  revision: number
  /** Null for an anonymous caller, and for the cluster itself. */
  identity: string | null
  /** The root of the caller, if that is another identity. Needs cluster version 3. */
  root?: string
  action: typeof auditActions[number]
  /**
   * The name of the token, issuer, recipient, setting or hook, the subject of the rule, or the id of the member or
   * proposal.
   */
  target: string
  details: Record<string, unknown>
}

/** The audit log keeps this many records. */
export const auditRecordsMax = 100_000

/** An expired token stays in the list for this long, unless the list is almost full. */
export const expiredTokenKeptMs = 7 * 86_400_000

export const tokensMax = 200_000
export const rulesMax = 10_000
export const issuersMax = 100

/** Every secret starts with this text, so that scanners can find leaked secrets. */
export const secretPrefix = 'cw_'

/** The name of the first administrator's token. */
export const firstTokenName = 'admin'

/** Returns the token of the first administrator. It does not depend on its creator. */
export function firstToken (hash: string, creator: string | null, createdAt: number): TokenRecord {
  return { name: firstTokenName, rights: allRights, hash, expiresAt: null, creator, createdAt }
}

/** Gives a new token its id, if all nodes support this. The hash is random, and reveals nothing about the secret. */
export function withTokenId (token: TokenRecord, clusterVersion: number): TokenRecord {
  return clusterVersion < 3 ? token : { ...token, id: token.hash.slice(0, 16) }
}

/** Returns the identity of the callers with this token. */
export function tokenIdentity (name: string): string {
  return `token:${name}`
}

/** The reverse of `tokenIdentity`. Returns null for other identities. */
export function tokenNameOf (identity: string): string | null {
  return identity.startsWith('token:') ? identity.slice('token:'.length) : null
}

/** The start of a token that replaces a password on the disk of a user. */
export const loginPrefix = 'cwl_'
