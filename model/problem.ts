import type { UndoAdvice } from './plan-note.ts'
import type { Violations } from './schema-violation.ts'

/** Identifies one comparison or operation of a write. */
export interface OperationPlace {
  branch: 'compare' | 'then' | 'else'
  place: number
}

/**
 * Error codes and their parameters. `app/errors.ts` collects the status and text of each code, and the compiler checks
 * that no code is missing there.
 */
export interface Problems {
  // Invalid requests
  BAD_REQUEST: { reason: string }
  INVALID_FIELD: { field: string, reason: string }
  INVALID_JSON: { reason: string, offset?: number }
  INVALID_TEXT: { offset: number, line: number }
  /** `supported` is set only for routes that do not accept `application/json`. */
  UNSUPPORTED_MEDIA_TYPE: { mediaType: string, supported?: string[] }
  NOT_ACCEPTABLE: { accept: string }
  BODY_TOO_LARGE: { limitBytes: number }
  VALUE_TOO_LARGE: { limit: string, setting: string }
  HEADERS_TOO_LARGE: { limitBytes: number }
  REQUEST_TIMEOUT: { timeoutSeconds: number }
  IDEMPOTENCY_KEY_REUSED: { key: string }
  // Authentication and permissions
  /** Here and in FORBIDDEN, `certificate` is the subject of a client certificate that does not identify the caller. */
  UNAUTHENTICATED: { reason: string, schemes: string[], certificate?: string | undefined }
  FORBIDDEN: {
    identity: string | null
    role: string
    tenant: string | null
    certificate?: string | undefined
    mayPropose?: true
    undo?: UndoAdvice
  }
  CREDENTIAL_EXPIRED: { expiredAt: string }
  /** The caller may not give these rights to others, or may not change this token. */
  GRANT_REFUSED: { reason: string }
  AUTH_NOT_ENABLED: { command: string }
  AUTH_ALREADY_ENABLED: { command: string }
  ACCESS_CHANGED: { epoch: number }
  SETTINGS_CHANGED: { expectedHash: string }
  ACCESS_LIMIT_REACHED: { kind: string, limit: number }
  TOKEN_EXISTS: { name: string }
  TOKEN_NOT_FOUND: { name: string }
  RULE_NOT_FOUND: { subject: string }
  RECIPIENT_EXISTS: { tenant: string, name: string }
  RECIPIENT_NOT_FOUND: { tenant: string, name: string }
  RECIPIENT_LIMIT_REACHED: { tenant?: string, limit: number }
  TOO_MANY_ATTEMPTS: { retryAfterSeconds: number }
  SIGN_IN_FAILED: { issuer: string, reason: string }
  ISSUER_NOT_FOUND: { issuer: string }
  ISSUER_READ_ONLY: { issuer: string, setting: string }
  ISSUER_UNAVAILABLE: { issuer: string, reason: string }
  HOST_NOT_ALLOWED: { host: string }
  RIGHTS_CHANGED: { identity: string | null, revision?: number | undefined }
  CERTIFICATE_REFUSED: { reason: string }
  PEER_CERTIFICATE: { reason: string }
  // Not found
  ROUTE_NOT_FOUND: { method: string, path: string }
  METHOD_NOT_ALLOWED: { method: string, path: string, allow: string }
  /** Here and in COLLECTION_NOT_FOUND, `deleted` is true if the request selects only deleted tenants or collections. */
  TENANT_NOT_FOUND: { tenant: string, deleted?: true, revision?: number }
  COLLECTION_NOT_FOUND: { tenant: string, collection: string, deleted?: true, revision?: number }
  KEY_NOT_FOUND: { tenant: string, collection: string, key: string }
  LEASE_NOT_FOUND: { lease: string }
  SCHEMA_NOT_FOUND: { tenant: string, collection: string, pattern: string }
  REVISION_NOT_FOUND: { revision: number, lastRevision: number }
  REVISION_TRIMMED: { revision: number, oldest: number, previous?: number }
  /** `oldest` is null if the history is empty. */
  TIME_TRIMMED: { time: string, oldest: string | null }
  REVERT_TOO_LARGE: { limit: string }
  UNDO_TOO_LARGE: { limit: string }
  REVERT_REFUSED: { reason: string }
  PROMOTION_TOO_LARGE: { limit: string }
  REVISION_AHEAD: { since: number, revision: number }
  HISTORY_GONE: { firstRevision: number }
  /** `revision` is the last revision of the write that has changed the inheritance. */
  INHERITANCE_CHANGED: { revision: number }
  /** `restored` is the last revision before the lost revisions. */
  REVISION_LOST: { revision: number, restored: number }
  BACKUP_OUTDATED: { reason: string }
  /** `backup` is the cluster id in the backup. */
  BACKUP_OTHER_CLUSTER: { backup: string | null, cluster: string | null }
  RECEIPT_NOT_FOUND: { reason: string }
  RECEIPT_GONE: { keptUntil: string }
  MEMBER_NOT_FOUND: { id: string }
  MEMBER_NAME_AMBIGUOUS: { name: string, ids: string[] }
  NODE_REMOVED: { id: string }
  // Conflicts with the current state
  LAST_VOTER: { id: string }
  MAJORITY_AT_RISK: { id: string, unreachable: string[] }
  TENANT_EXISTS: { tenant: string }
  /** The counts are set only if the caller can read the tenant. */
  TENANT_NOT_EMPTY: { tenant: string, tenants?: number, collections?: number }
  TENANT_RENAMED: { tenant: string }
  TENANT_MOVED: { tenant: string, name: string }
  /** `tenant` and `bytes` are set only if the caller can read the tenant. */
  TENANT_NAME_TOO_LONG: { tenant?: string, bytes?: number, limitBytes: number }
  COLLECTION_EXISTS: { tenant: string, collection: string }
  COLLECTION_NOT_EMPTY: { tenant: string, collection: string }
  PLAN_OUTDATED: { revision: number }
  MARK_CHANGED: { tenant: string }
  MARK_LIMIT_REACHED: { limit: number }
  /** The write to undo follows `previous`, and ends at `undone`. `revision` belongs to the later write. */
  UNDO_CONFLICT: {
    tenant: string
    collection?: string
    key?: string
    revision: number
    undone: number
    previous: number
    /** The later write has repeated the value of the key, so its undo would leave the conflict. */
    repeatsValue?: true
    lacksWrite?: true
  }
  PRECONDITION_FAILED: { tenant: string, collection: string, key: string, revision: number }
  /** `op` is set only for a JSON Patch. */
  PATCH_FAILED: { op?: string, reason: string }
  VALUE_NOT_TEXT: { key: string }
  /** `current` and `added` are set only if the caller can read the tenant. */
  QUOTA_EXCEEDED: { tenant: string, limit: 'keysMax' | 'bytesMax', max: number, current?: number, added?: number }
  LEASE_LIMIT_REACHED: { kind: 'leases' | 'keys in one lease' | 'keys in all leases', limit: number }
  INVALID_SCHEMA: { reason: string }
  /** `existing` is true if stored values violate a new schema. */
  SCHEMA_VIOLATED: Violations & { existing?: true }
  /** `existingSeconds` is the limit that the check of the stored values for a new schema has reached. */
  SCHEMA_TOO_SLOW: { from: string, collection: string, pattern: string, existingSeconds?: number }
  WRITE_REJECTED: { hook: string, reason: string, plugin?: string }
  // Proposals and rollouts
  PROPOSAL_NOT_FOUND: { id: number }
  /** The roles of the caller are sufficient, but another rule forbids the request. */
  PROPOSAL_REFUSED: { reason: string }
  PROPOSAL_STATE: { id: number, state: string, action: string }
  PROPOSAL_OUTDATED: { id: number, reason: string }
  RENEWAL_REFUSED: { id: number, reason: string }
  PROPOSAL_CHANGED: { id: number }
  PROPOSAL_TOO_LARGE: { limit: string }
  PROPOSAL_LIMIT_REACHED: { limit: string }
  ROLLOUT_CONFLICT: { id: number, tenant: string, collection: string, key: string }
  // Protection
  STAGES_REQUIRED: {
    tenant: string
    stages: Array<{ ring: string, seconds: number, check?: string }>
    canStage: boolean
    hasOtherStages?: true
    /** This value hides a change of the write until its TTL or its lease ends. */
    temporaryValue?: { tenant: string, collection: string, key: string }
  }
  TENANT_FROZEN: { tenant: string, reason: string, identity?: string, root?: string, createdAt: string }
  GUARD_LIMIT_REACHED: { kind: string, limit: number }
  // The API of Consul
  CONSUL_UNSUPPORTED: { feature: string }
  CONSUL_DISABLED: { reason: string }
  CONSUL_TENANT_MISSING: { tenant: string }
  CONSUL_KEY_INHERITED: { path: string, from: string }
  ORIGIN_NOT_ALLOWED: { origin: string }
  // Limits, timeouts and failures of the node or the cluster
  /**
   * The caller or its tenant has used up its part of something that all callers share. `resource` is a plural with the
   * unit of `limit`, such as "bytes of request bodies". `remedy` is a sentence. `retryAfterSeconds` is 1 by default.
   */
  SHARE_EXCEEDED: { resource: string, limit: number, remedy: string, retryAfterSeconds?: number }
  MOVE_REFUSED: { reason: string }
  TOO_MANY_READERS: { openFilesMax?: number, setting: string, limit: number }
  TOO_MANY_WRITES: { limit: number }
  TOO_MUCH_UNCOMMITTED: { limitBytes: number }
  TOO_MANY_WAITERS: { limit: number }
  LOCK_TIMEOUT: { waitSeconds: number }
  HOOK_FAILED: { hook: string, reason: string, plugin?: string, temporary?: true }
  SCHEMA_CHECKS_BUSY: { waitSeconds: number }
  QUEUE_FULL: { setting: string, limit: number }
  WRITE_TIMEOUT: { timeoutSeconds: number, receipt?: string }
  WRITE_EXPIRED: { deadline: string }
  NO_LEADER: { reason: string }
  NO_MAJORITY: { reason: string }
  NO_SUCCESSOR: { reason: string }
  NODE_LOST_DATA: { id: string }
  ADDRESS_UNREACHABLE: { id: string, address: string, by: string, reason: string }
  WRONG_CLUSTER: { wanted: string, clusterId: string }
  NODE_TOO_OLD: { id: string, supported: number, clusterVersion: number }
  CLUSTER_VERSION_TOO_LOW: { required: number, clusterVersion: number }
  REVISION_TIMEOUT: { wanted: number, revision: number, timeoutSeconds: number }
  OVERLOADED: { delayMs: number, limitMs: number }
  DRAINING: { reason: string, retryAfterSeconds?: number }
  NODE_STALE: { reason: string }
  NOT_READY: { reason: string }
  OUTCOME_UNKNOWN: { reason: string, receipt?: string }
  CLOCK_JUMP: { now: string, newest: string, daysMax: number }
  DISK_FULL: { freeBytes: number, neededBytes: number }
  STORAGE_FAILED: { reason: string }
  PLUGIN_ERROR: { plugin: string, status: number, reason: string }
  INTERNAL: { requestId: string }
}

export type ProblemCode = keyof Problems

/** An error with a stable code and parameters. `app/errors.ts` turns the parameters into text. */
export class Problem<Code extends ProblemCode = ProblemCode> extends Error {
  readonly code: Code
  readonly params: Problems[Code]
  /** The operation that failed, if the write has more than one operation. */
  at?: OperationPlace
  /** JSON pointer to the failed operation in the request body. */
  readonly pointer: string | undefined

  constructor (code: Code, params: Problems[Code], options?: ErrorOptions & { pointer?: string | undefined }) {
    super(`${code} ${JSON.stringify(params)}`, options)
    this.name = 'Problem'
    this.code = code
    this.params = params
    this.pointer = options?.pointer
  }
}

export function invalidField (field: string, reason: string): Problem {
  return new Problem('INVALID_FIELD', { field, reason })
}
