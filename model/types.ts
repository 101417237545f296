import type { MarkChange } from './mark.ts'
import type { AccessChange, AccessCheck, Attribution } from './access.ts'
import type {
  CatalogChangeType, ChangeType, Compare, ExpectedCollection, ExpectedTenantName, KeyIds, Operation,
} from './operation.ts'
import type { OperationPlace, ProblemCode, Problems } from './problem.ts'
import type { ProposalStep } from './proposal-record.ts'
import type { Freeze, GuardChange, Protection } from './protection.ts'
import type { DefaultStages, HealthCheck } from './rollout-record.ts'

/** The types of commands and stored data. */

export type { AccessCheck, ExpectedToken } from './access.ts'
export type {
  CatalogChangeType, ChangeType, CollectionIds, Compare, ExpectedCollection, ExpectedTenantName, Expiry, KeyIds,
  Operation, PromotionSource,
} from './operation.ts'

export const changeTypes: readonly ChangeType[] = [
  'put', 'delete', 'tenant-create', 'tenant-rename', 'tenant-delete', 'collection-create', 'collection-delete',
  'collection-update',
]

export function isCatalogChange (type: ChangeType): type is CatalogChangeType {
  return type !== 'put' && type !== 'delete'
}

export interface Idempotency {
  key: string
  /** A 16-byte digest of the request. It detects that a client reused an idempotency key for a different request. */
  fingerprint: Buffer
  /** Milliseconds since 1970, by the leader's clock. */
  expiresAt: number
}

/** Identifies a write whose outcome a client can query later. */
export interface Receipt {
  /** Random bytes, so that only clients that have the receipt can query the outcome. */
  id: Buffer
  /**
   * The write is rejected after this database time, in milliseconds since 1970. The database time is the latest
   * timestamp of all applied commands.
   */
  deadline: number
  /** The outcome is kept until this database time, in milliseconds since 1970. This time is never before `deadline`. */
  keptUntil: number
  /**
   * True if the Raft log can contain the write more than once. The database then detects the duplicates by the receipt
   * id, and applies the write only once.
   */
  isDeduplicated: boolean
}

/** A command whose changes name their caller. */
export interface Authored {
  /** The identity of the caller. Absent for anonymous callers. */
  author?: string
  attribution?: Attribution
}

export interface WriteCommand extends Authored {
  kind: 'write'
  /** Milliseconds since 1970, by the leader's clock. */
  timestamp: number
  receipt?: Receipt
  idempotency?: Idempotency
  /** The leader does not check this write against schemas. For reverts, undos and forced schemas. */
  skipsSchemas?: true
  /** The expiry clock of the leader, if an operation has `ttlSeconds`. */
  expiryClock?: number
  compare: Compare[]
  then: Operation[]
  /**
   * Runs instead of `then` if a comparison fails. Without `else`, the write is then rejected with PRECONDITION_FAILED.
   */
  else?: Operation[]
  /** The write is rejected with TENANT_RENAMED if one of these tenants now has a different name. */
  expectedTenantNames?: ExpectedTenantName[]
  /** The write is rejected with PLAN_OUTDATED if one of these collections has changed. Needs cluster version 3. */
  expectedCollections?: ExpectedCollection[]
  /** Needs cluster version 3. */
  step?: ProposalStep
  /**
   * Marks an emergency write, or an undo that returns to earlier values. It passes protections and freezes, and aborts
   * these rollouts. Needs cluster version 4.
   */
  repair?: { aborts: number[] }
  /**
   * The caller cannot read all changed tenants. A protection then also refuses an unchanged value, or it would confirm
   * a guess. Needs cluster version 4.
   */
  isBlind?: true
  mark?: MarkChange
  /**
   * Splits `compare` and `then` into independent writes, which are applied in this order. Without parts, the whole
   * write is atomic.
   */
  parts?: WritePart[]
}

/** One of several independent writes that share a command. */
export interface WritePart {
  /** Number of comparisons in this part. */
  compare: number
  /** Number of operations in this part. */
  then: number
  idempotency?: Idempotency
}

/**
 * Independent writes that share a log entry. The outcome of the command contains the outcome of each write in `parts`.
 * The leader combines concurrent writes, because an entry costs more than a small write.
 */
export interface WritesCommand {
  kind: 'writes'
  timestamp: number
  /** All writes have the timestamp of the command. */
  writes: WriteCommand[]
}

/**
 * Records that a write was rejected before it reached the Raft log. The write can no longer be applied, and its receipt
 * reports the reason. If an earlier attempt of the same write was already applied, this command has no effect.
 */
export interface RejectCommand {
  kind: 'reject'
  timestamp: number
  /** The receipt of the rejected write. `isDeduplicated` is always true. */
  receipt: Receipt
  code: ProblemCode
  params: Problems[ProblemCode]
}

export interface ForgetCommand {
  kind: 'forget'
  timestamp: number
}

export interface ExpiringKey extends KeyIds {
  /** Milliseconds on the expiry clock. */
  deadline: number
}

/** The decisions of a leader about keys and leases. Without any, the command only stores the expiry clock. */
export interface ExpiryCommand {
  kind: 'expiry'
  timestamp: number
  /** The term of this leader. The command has no effect in a log entry of another term. */
  term: number
  /** The expiry clock of this leader, in milliseconds. */
  clock: number
  /** Keys to expire if they still have this deadline. */
  keys: ExpiringKey[]
  /** Leases to delete with their keys. */
  ended: string[]
  /** Leases that are renewed for the first time in this term. */
  renewed: string[]
}

export interface LeaseGrant {
  /** 16 hex digits. */
  id: string
  ttlSeconds: number
  /** The identity of the caller. Absent for anonymous callers. */
  holder?: string
  /** See `Attribution`. */
  tokenId?: string
  actor?: string
  description?: string
}

export interface LeaseGrantCommand {
  kind: 'lease-grant'
  timestamp: number
  lease: LeaseGrant
}

/** Deletes a lease with its keys. */
export interface LeaseRevokeCommand extends Authored {
  kind: 'lease-revoke'
  timestamp: number
  id: string
}

export interface TrimCommand {
  kind: 'trim'
  timestamp: number
  /** The oldest revision to keep in the history. */
  firstRevision: number
}

/** Deletes individual changes from the history of tenants that exceed their history limits. */
export interface TrimTenantsCommand {
  kind: 'trim-tenants'
  timestamp: number
  revisions: number[]
}

/** A command that the audit log records. */
export interface Audited {
  /** The identity of the caller. Needs cluster version 2. */
  author?: string
}

/** Changes a token, a rule or an issuer. */
export interface AccessCommand extends Audited, AccessCheck {
  kind: 'access'
  timestamp: number
  change: AccessChange
}

/** Reports when a node has last accepted some tokens. */
export interface TokensUsedCommand {
  kind: 'tokens-used'
  timestamp: number
  uses: Array<{ name: string, usedAt: number }>
}

export interface SettingsCommand extends Audited {
  kind: 'settings'
  timestamp: number
  /** The settings to change. */
  settings: Partial<Settings>
  /** The command fails unless the current settings have this hash. Needs cluster version 4. */
  expectedHash?: string
}

/** Sets or removes a protection or a freeze. Needs cluster version 4. */
export interface GuardCommand extends Audited {
  kind: 'guard'
  timestamp: number
  /** A name. */
  tenant: string
  change: GuardChange
}

/** Erases the values and texts of a proposal that has ended. Needs cluster version 4. */
export interface ProposalEraseCommand extends Audited {
  kind: 'proposal-erase'
  timestamp: number
  id: number
}

/** The first command of a database. Sets the cluster id. */
export interface BootstrapCommand {
  kind: 'bootstrap'
  timestamp: number
  /** 16 hex digits. */
  clusterId: string
}

/** Adds a node to the node list, or changes its role or addresses. */
export interface NodeCommand extends Audited {
  kind: 'node'
  timestamp: number
  /** 16 hex digits. */
  id: string
  /** Null keeps the role of a node that is already in the list. */
  role: 'voter' | 'replica' | null
  /** host:port. An empty string keeps the current address. */
  peerAddress: string
  apiAddress: string
  /** Undefined keeps the current name. */
  name?: string
}

/** Starts the removal of a node. */
export interface NodeRemoveCommand extends Audited {
  kind: 'node-remove'
  timestamp: number
  id: string
}

/** Raises the cluster version. All later commands are applied with the rules of this version. */
export interface ClusterVersionCommand {
  kind: 'cluster-version'
  timestamp: number
  version: number
}

export type Command = SingleCommand | WritesCommand

/** A command with a single outcome. */
export type SingleCommand =
  BootstrapCommand | WriteCommand | RejectCommand | ForgetCommand | TrimCommand | TrimTenantsCommand |
  SettingsCommand | NodeCommand | NodeRemoveCommand | ClusterVersionCommand | AccessCommand | TokensUsedCommand |
  ExpiryCommand | LeaseGrantCommand | LeaseRevokeCommand | GuardCommand | ProposalEraseCommand

/** Settings of the whole cluster, stored in the database. */
export interface Settings {
  /** Maximum age of the changes in the history, in days. Null sets no limit. */
  historyDays: number | null
  /** Maximum number of changes in the history. Null sets no limit. */
  historyChanges: number | null
  /** Maximum size of the changes in the history. Null sets no limit. */
  historyBytes: number | null
  /** Interval between heartbeats of the leader, in milliseconds. */
  heartbeatMs: number
  /** Minimum election timeout, in milliseconds. Each voter adds a random time between 0 and this value. */
  electionMs: number
  /** Validation hooks. */
  webhooks: Webhook[]
  /** Limits of individual tenants. */
  tenants: TenantLimits[]
  /** These two need cluster version 3, and are absent until they are set. */
  healthChecks?: HealthCheck[]
  defaultStages?: DefaultStages[]
  /** Only a `GuardCommand` changes these two, and the routes of the settings omit them. */
  protections?: Protection[]
  freezes?: Freeze[]
}

/** Limits of a tenant. Each limit applies to the tenant together with all its child tenants. */
export interface TenantLimits {
  /** Name or id. */
  tenant: string
  keysMax?: number
  /** Maximum total size of the values. */
  bytesMax?: number
  /** Maximum age of the changes in the history, in days. */
  historyDays?: number
  /** Maximum number of changes in the history. */
  historyChanges?: number
  /** Maximum size of the changes in the history. */
  historyBytes?: number
}

/** An external service that accepts or rejects changes before they are written. */
export interface Webhook {
  name: string
  url: string
  /** Limits the hook to changes in this tenant and its descendants. */
  tenant?: string
  /** Adds the changes to the shared collections of the tenant's ancestors. */
  inherit?: boolean
  tag?: string
  headers: Record<string, string>
  timeoutMs: number
  /** Action if the hook does not respond. `fail-closed` rejects the changes, `fail-open` accepts them. */
  onFailure: 'fail-closed' | 'fail-open'
}

export interface OperationResult {
  revision: number
  /** Milliseconds since 1970. */
  timestamp: number
  /** True if the operation created the key, tenant or collection. */
  created: boolean
  /** The id of a renamed tenant, or of a new proposal. The id of a created tenant or collection is its revision. */
  id?: number
}

/**
 * The final result of a command. `revision` is the database revision after the command. If the command has parts,
 * `parts` contains the outcome of each part.
 */
export type Outcome =
  { ok: true, branch: 'then' | 'else', written: OperationResult[], revision: number, parts?: Outcome[] } |
  { ok: false, code: ProblemCode, params: Problems[ProblemCode], revision: number, at?: OperationPlace }

export interface Tenant {
  id: number
  /** The full path. */
  name: string
  /** The revision at which the tenant was created or last renamed. */
  revision: number
  ring?: true
}

export interface Collection {
  id: number
  name: string
  tenant: string
  revision: number
}

export interface StoredValue {
  key: string
  revision: number
  timestamp: number
  data: Buffer
  ttlSeconds?: number
  /** Milliseconds since 1970. Set together with `ttlSeconds`. */
  expiresAt?: number
  /** See `Expiry`. */
  previousJson?: string
  lease?: string
}

type WithoutExpiry<W> = Omit<W, 'idempotency'> & { idempotency?: Omit<Idempotency, 'expiresAt'> }

type WithoutTimestamp<C> = C extends WriteCommand
  ? WithoutExpiry<Omit<C, 'timestamp' | 'parts' | 'expiryClock'>> & { parts?: PartDraft[] }
  : C extends SingleCommand ? Omit<C, 'timestamp'> : never

/** A command to which the leader has not yet added a timestamp. */
export type CommandDraft = WithoutTimestamp<SingleCommand>

export type WriteDraft = WithoutTimestamp<WriteCommand>

export type PartDraft = WithoutExpiry<WritePart>

/**
 * The revisions after `after` and before `until`. The previous cluster may have assigned these revisions to changes
 * that are not in this database.
 */
export interface LostRange {
  after: number
  until: number
}
