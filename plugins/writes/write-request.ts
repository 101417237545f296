import type { FastifyRequest } from 'fastify'
import type { StatedCommit } from '../../model/commit.ts'
import type { MarkChange } from '../../model/mark.ts'
import type { OperationPlace, Problem } from '../../model/problem.ts'
import type { ProposalRecord } from '../../model/proposal-record.ts'
import type {
  Compare, ExpectedCollection, ExpectedTenantName, Operation,
} from '../../model/types.ts'
import type { DataRole } from '../auth/rights/rights.ts'

export type Branch = OperationPlace['branch']

/** The parts of an HTTP request that a draft depends on. The fast path has no others. */
export type WriteSender = Pick<FastifyRequest, 'headers' | 'caller'>

/** An atomic write, as a route has read it from a request. */
export interface WriteRequest {
  compare?: Compare[]
  then: Operation[]
  else?: Operation[]
  /**
   * Returns the JSON pointer of an operation, such as `/changes/0`, for errors. Omit this function
   * if the body is one operation.
   */
  at?: (branch: Branch, index: number) => string
  /**
   * Names of the fields in the body, for errors. Fields with the same name as in `Operation` can be
   * omitted.
   */
  fields?: Partial<Record<keyof Operation, string>>
  /**
   * True if `compare` includes the conditions of `If-Match` and `If-None-Match`. If false, requests
   * with these headers are rejected.
   */
  supportsConditions?: boolean
  /** The field `idempotencyKey` of the body. It replaces the header `Idempotency-Key`. */
  idempotencyKey?: string | undefined
  /** The leader does not check the write against schemas. */
  skipsSchemas?: boolean
  /** Further conditions of a planned write, whose operations refer to tenants by name. */
  expectedTenantNames?: ExpectedTenantName[]
  expectedCollections?: ExpectedCollection[]
  /** Only for a dry run: the role `read` is enough for operations that the caller may not make. */
  allowsReaders?: boolean
  /** The size of the plan or the proposal that the request keeps while it waits for hooks. */
  planBytes?: number
  /** Replaces `write` as the role that the operations need. */
  role?: DataRole
  /**
   * Marks a dry run for a proposal or a rollout in the calls of hooks. It ignores protections and
   * freezes.
   */
  isProposed?: boolean
  commit?: StatedCommit
  /** The applied proposal that the write takes back. */
  undoes?: Pick<ProposalRecord, 'id' | 'version'>
  /** The write only returns to values that were in effect, so it passes protections and freezes. */
  isRepair?: boolean
  /** Errors name it as the member `mark` of the body. */
  mark?: MarkChange
  /** See `Origin.refusal`. */
  refusal?: () => Problem | null
}

/** Returns the JSON pointer of an operation or a comparison in the body, for errors. */
export function pointerOf (write: WriteRequest, branch: Branch, index: number): string {
  return write.at?.(branch, index) ?? ''
}
