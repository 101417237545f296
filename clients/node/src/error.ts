/** Errors after which a write may have been applied, if it was sent. */
const uncertainCodes = ['UNREACHABLE', 'INVALID_RESPONSE', 'WRITE_TIMEOUT', 'OUTCOME_UNKNOWN', 'INTERNAL']
/** Temporary errors that concern only one key. Other nodes return them too. */
const keyCodes = ['HOOK_FAILED', 'LOCK_TIMEOUT', 'TOO_MANY_WAITERS']

export interface ErrorFacts extends ErrorOptions {
  code: string
  message: string
  status?: number | null
  details?: Readonly<Record<string, unknown>>
  retryAfterMs?: number
}

/** A part of a value that does not match a schema. */
export interface Violation {
  readonly tenant: string
  readonly collection: string
  readonly key: string
  /** JSON Pointer (RFC 6901) to the part of the value. It is empty for the whole value. */
  readonly pointer: string
  /** The keyword of the schema, such as `type` or `maximum`. */
  readonly rule: string
  readonly message: string
  /** The part of the value. */
  readonly value?: unknown
  /** The start of the JSON text of the part. Replaces `value` if that is long, or has a number with too many digits. */
  readonly excerpt?: string
  /** The key pattern of the schema. */
  readonly pattern: string
  /** The tenant that has the schema. */
  readonly from: string
}

/** An error response of a node, or a failed request. */
export class ChangewellError extends Error {
  override readonly name = 'ChangewellError'
  /**
   * Code from the server's list of errors, such as `TENANT_NOT_FOUND`, or one of these:
   *
   * - `UNREACHABLE`: the connection failed. A write with this error was not sent.
   * - `INVALID_RESPONSE`: the response is not from a Changewell node, or it is damaged
   * - `OUTCOME_UNKNOWN`: the time limit of a write ended, and the write may have been applied
   * - `INHERITANCE_UNSUPPORTED`: the option `inherit` needs a newer node
   * - `RING_NOT_FOUND`: the ring that the option `rings` picks does not exist, or is not a ring
   * - `LEASE_UNCONFIRMED`: a lease or a lock was not renewed in time
   * - `LOCK_LOST`: the key of a lock was deleted or overwritten, or its tenant was renamed
   * - `REJECTED`: the option `validate` has rejected a state
   * - `UNSEAL_FAILED`: a sealed value cannot be opened
   * - `LOCAL_REPLICA`: a replica from `localReplica` cannot write or lock
   * - `CLOSED`: the replica was closed, or the holder has ended its lease or lock
   */
  readonly code: string
  /** HTTP status, or null if there was no response. */
  readonly status: number | null
  /** All members of the error response, such as `revision` for `PRECONDITION_FAILED`. */
  readonly details: Readonly<Record<string, unknown>>
  /** Minimum time before a retry, in milliseconds. */
  readonly retryAfterMs: number

  constructor ({ code, message, status = null, details = {}, retryAfterMs = 0, ...options }: ErrorFacts) {
    super(message, options)
    this.code = code
    this.status = status
    this.details = details
    this.retryAfterMs = retryAfterMs
  }

  /** The first 100 reasons for `SCHEMA_VIOLATED`. Empty for other errors. */
  get violations (): readonly Violation[] {
    return Array.isArray(this.details.violations) ? this.details.violations : []
  }

  /** Converts an error response (RFC 9457). */
  static fromProblem (details: Record<string, unknown>, retryAfterMs = 0): ChangewellError {
    const [code, message, status] = [String(details.code), String(details.detail), Number(details.status)]
    return new ChangewellError({ code, message, status, details, retryAfterMs })
  }

  /** Returns the error itself if it is a ChangewellError. Converts errors of Node.js and of the JSON parser. */
  static from (error: unknown): ChangewellError {
    if (error instanceof ChangewellError) return error
    const isSyntaxError = error instanceof SyntaxError
    return new ChangewellError({
      code: isSyntaxError ? 'INVALID_RESPONSE' : 'UNREACHABLE', message: messageOf(error), cause: error,
    })
  }
}

/** Returns true for an error document of a node. Proxies can send similar documents, but with another `type`. */
export function isProblem (details: { type?: unknown, code?: unknown } | null | undefined): boolean {
  return typeof details?.type === 'string' && details.type.endsWith(`errors#${String(details.code)}`)
}

/** Returns the error for a response that ends too early. */
export function closedConnection (): ChangewellError {
  return new ChangewellError({ code: 'UNREACHABLE', message: 'The node closed the connection' })
}

/** Returns true if the same request can succeed later or on another node. */
export function isTemporary ({ status }: ChangewellError): boolean {
  // 408: slow upload; 429: too many requests; 507: full quota.
  return status === null || status === 408 || status === 429 || (status >= 500 && status !== 507)
}

/** Returns true if the node rejects the credentials, the tenant or the request itself. */
export function isRejection ({ code, status }: ChangewellError): boolean {
  // A proxy can send the same status while its server starts.
  return code !== 'INVALID_RESPONSE' && status !== null && [400, 401, 403, 404].includes(status)
}

/** Returns true if another node may accept the same request. */
export function dependsOnNode (problem: ChangewellError): boolean {
  return isTemporary(problem) && !keyCodes.includes(problem.code)
}

/** Returns true if the request may have changed data although it failed. */
export function isUncertain ({ code }: ChangewellError): boolean {
  return uncertainCodes.includes(code)
}

/** Some errors of Node.js have an empty message and contain the errors of several addresses. */
export function messageOf (error: unknown): string {
  if (error instanceof AggregateError && error.message === '') return error.errors.map(messageOf).join('; ')
  if (!(error instanceof Error)) return String(error)
  // Node.js reports "aborted" if the connection ends within a response.
  return error.message === 'aborted' ? 'The connection was lost' : error.message
}

/** A program can throw any value, even one that cannot be converted to a text. */
export function reasonOf (error: unknown): string {
  try {
    return messageOf(error) || String(error)
  } catch {
    return 'unknown error'
  }
}
