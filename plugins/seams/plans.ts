import type { FastifyRequest } from 'fastify'
import { Problem } from '../../model/problem.ts'
import type { ProposalRecord } from '../../model/proposal-record.ts'
import type { Signal } from '../../model/requests.ts'
import type { StageRequest } from '../../model/rollout-record.ts'
import type { WriteDraft } from '../../model/types.ts'
import type { FindConsumed } from '../../storage/plan/new-state.ts'
import type { Access } from '../auth/callers/caller.ts'
import type { DataRole } from '../auth/rights/rights.ts'
import type { WriteRequest } from '../writes/write-request.ts'

/** The fields of a request that turn its write into a proposal or a rollout. */
export interface Submission {
  propose?: boolean
  stages?: StageRequest[]
  /** Asks for the stages of the protections that the write reaches. */
  rollout?: boolean
  /** The intended effects on requests. A write without stages ignores them. */
  expect?: Signal[]
  dryRun?: boolean
}

export interface SubmissionResult {
  /** Undefined in a dry run. */
  id: number | undefined
  needsApproval: boolean
  /** An earlier request has stored the proposal. */
  existing: true | undefined
  /** The fields of the response that describe the stages. */
  staging: object
  skippedChecks: string[] | undefined
}

/** Imports, promotions, reverts, undos and emergency writes make these calls before they write. */
export interface PlanSeam {
  /**
   * Stores a write as a proposal, or starts it as a rollout. Returns null if the caller must make
   * the write directly.
   *
   * @throws Problem if the write would be rejected, or cannot be proposed
   */
  submit: (
    request: FastifyRequest, write: WriteRequest, submission: Submission
  ) => Promise<SubmissionResult | null>
  /** Returns the search for a tenant with instances, whose deletion by an undo needs more care. */
  consumedFor: (request: FastifyRequest) => FindConsumed
  /** Returns the role with which a caller undoes the whole write of a proposal. */
  undoRole: (access: Access, record: ProposalRecord) => Promise<DataRole>
  /** Adds to a draft with `repair` the rollouts that are in its way. */
  addAborts: (request: FastifyRequest, draft: WriteDraft) => Promise<void>
}

export const noProposals: PlanSeam = {
  async submit () {
    throw new Problem('BAD_REQUEST', { reason: 'this node has no proposals and no rollouts' })
  },
  consumedFor: () => async () => null,
  undoRole: async () => 'write',
  addAborts: async () => {},
}
