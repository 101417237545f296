/* Applies the decisions of people about a stored proposal. */
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { assertClusterVersion } from '../../../../model/cluster-version.ts'
import { partyOf } from '../../../../model/party.ts'
import { Problem } from '../../../../model/problem.ts'
import {
  approvalOf, proposalLimits, type NewEvent, type ProposalContent, type ProposalRecord, type ProposalState,
  type Transition,
} from '../../../../model/proposal-record.ts'
import { withoutTrial, type Rollout } from '../../../../model/rollout-record.ts'
import type { AccessCheck, WriteDraft } from '../../../../model/types.ts'
import { findInheritedConflict, findProposalConflict } from '../../../../storage/plan/proposal-conflict.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import { assertNoOtherRollout } from './other-rollouts.ts'
import { finishedRollout } from './stages.ts'
import { memoryOf } from '../../../writes/memory-of.ts'
import { Outlook } from '../trials/outlook.ts'
import { authorRefusal } from './author.ts'
import { checksOf } from './checks.ts'
import { detailOf } from './problem-detail.ts'
import { conflictWrite } from './keeper.ts'
import { requestsOf } from './live-requests.ts'
import { locate, type LocatedProposal } from './locate.ts'
import { isVisible, Permitted, type ProposalAction } from './permitted.ts'
import { asAutomatic, conditionalWrite, conflictCodes, finalWrite, stepWrite } from './step-writes.ts'

export type Decision = Exclude<ProposalAction, 'renew' | 'undo'>

const results: Record<Decision, { state: ProposalState } & NewEvent> = {
  approve: { state: 'applied', type: 'approved' },
  reject: { state: 'rejected', type: 'rejected' },
  withdraw: { state: 'withdrawn', type: 'withdrawn' },
  pause: { state: 'paused', type: 'paused', pauseCause: 'manual' },
  resume: { state: 'running', type: 'resumed' },
  abort: { state: 'aborted', type: 'aborted' },
  finish: { state: 'applied', type: 'finished' },
}

/** Attempts of a decision while the leader or other people change the proposal. */
const attemptsMax = 10

/** @throws Problem PROPOSAL_NOT_FOUND, which does not reveal whether the proposal exists */
export async function findProposal (
  app: FastifyInstance, request: FastifyRequest, id: number
): Promise<LocatedProposal> {
  const { database, access } = app
  await catchUp(app)
  const stored = await database.betweenBatches(() => database.proposals.byId.get(id))
  const record = stored && await locate(database, stored)
  access.recheck(request)
  if (record === undefined || !isVisible(access.of(request), record)) throw new Problem('PROPOSAL_NOT_FOUND', { id })
  return record
}

/** @throws Problem CLUSTER_VERSION_TOO_LOW, and those of a read barrier */
export async function catchUp ({ raft, database }: FastifyInstance): Promise<void> {
  await raft.readBarrier()
  assertClusterVersion(database, 3)
}

/** Applies a decision, and returns the proposal afterwards. A repeated decision succeeds without a change. */
export async function decide (
  app: FastifyInstance, request: FastifyRequest, decision: Decision,
  { id, reason, plan }: { id: number, reason?: string, plan?: string }
): Promise<ProposalRecord> {
  const { database, raft } = app
  for (let attempt = 1; ; attempt++) {
    const record = await findProposal(app, request, id)
    const access = app.access.of(request)
    if (plan !== undefined && plan !== record.plan) throw new Problem('PROPOSAL_CHANGED', { id })
    if (isRepeated(record, decision, access.identity)) return record
    const permitted = new Permitted(access, database.access, record)
    if (decision === 'approve' && record.state === 'outdated') throw outdated(id, permitted, record.events.at(-1)!.reason!)
    permitted.assert(decision)
    const { state, ...kind } = results[decision]
    const event = { ...kind, ...partyOf(access.authored), ...reason !== undefined && { reason } }
    try {
      const write = state === 'applied'
        ? await applyingWrite(app, request, record, { state, event })
        : stepWrite(record, { state, event, ...heldOrReleased(app, record, decision) }, access.authored)
      request.yieldTurn?.(memoryOf(write))
      const outcome = await raft.propose(write, {
        requestId: request.id, traceparent: request.traceparent ?? undefined,
      })
      if (!outcome.ok) throw app.rejectionOf(request, { then: [] }, outcome)
      return database.proposals.byId.get(id)!
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      if (['PROPOSAL_CHANGED', 'ACCESS_CHANGED'].includes(error.code) && attempt < attemptsMax) continue
      if (conflictCodes.includes(error.code)) throw outdated(id, permitted, await endOutdated(app, record, error))
      throw error
    }
  }
}

function isRepeated (record: ProposalRecord, decision: Decision, identity: string | null): boolean {
  if (decision === 'approve') return identity !== null && approvalOf(record)?.identity === identity
  if (record.state !== results[decision].state) return false
  return decision !== 'pause' || record.rollout!.isHeld === true
}

function heldOrReleased (app: FastifyInstance, record: ProposalRecord, decision: Decision): Pick<Transition, 'rollout'> {
  if (decision !== 'pause' && decision !== 'resume') return {}
  const { isHeld, waitedMs, ...rollout } = record.rollout!
  const clusterId = app.database.clusterId!
  // The processes of a restored cluster have never had the trial of its backup.
  if (decision === 'resume') return { rollout: rollout.clusterId === clusterId ? rollout : { ...withoutTrial(rollout), clusterId } }
  if (record.events.length < proposalLimits.events) return { rollout: { ...rollout, isHeld: true } }
  throw new Problem('PROPOSAL_LIMIT_REACHED', { limit: `${proposalLimits.events} events in one rollout` })
}

/** Returns the write that applies a proposal, finishes a rollout, or starts the rollout of an approved proposal. */
async function applyingWrite (
  app: FastifyInstance, request: FastifyRequest, record: ProposalRecord, decided: Transition
): Promise<WriteDraft> {
  const { database, diskSpace: { isLow, freeBytes, neededBytes } } = app
  const { id, rollout } = record
  const refusal = authorRefusal(app.access, record)
  if (refusal !== null) {
    throw new Problem('PROPOSAL_REFUSED', { reason: `proposal ${id} cannot be applied, because ${refusal}. Reject it, and propose it again` })
  }
  if (isLow) throw new Problem('DISK_FULL', { freeBytes, neededBytes })
  const transition = { ...decided, access: checkedRecords(app, request, record) }
  const content = await readProposalContent(database.store, id)
  // The leader may not have noticed this yet.
  if (await findInheritedConflict(database, content) !== null) throw new Problem('PLAN_OUTDATED', { revision: database.revision })
  const marked = content.mark && { mark: content.mark }
  if (rollout === undefined) return { ...finalWrite(record, content, transition), ...marked }
  if (record.state !== 'open') {
    const write = finalWrite(record, content, { ...transition, rollout: await finishedEarly(app, request, record) })
    if (database.clusterVersion >= 4) write.attribution!.review!.skippedBy = decided.event!.identity ?? 'anonymous'
    return write
  }
  await assertCanStart(app, request, record, content, transition)
  const started = { ...rollout, clusterId: database.clusterId! }
  return { ...conditionalWrite(record, content, { ...transition, state: 'running', rollout: started }, []), ...marked }
}

/** No program counts as tried, because none has had its full time. */
async function finishedEarly (app: FastifyInstance, request: FastifyRequest, record: ProposalRecord): Promise<Rollout> {
  const { database, trials } = app
  const finished = finishedRollout(database, record.rollout!)
  if (database.clusterVersion < 6) return finished
  const outlook = new Outlook(database, await trials.view(request.owner, record), finished)
  const requests = await requestsOf(app, record)
  return { ...finished, results: outlook.finalResults(false), ...requests && { requests } }
}

/** The write that starts a rollout has no operations, so the leader would check nothing. */
async function assertCanStart (
  app: FastifyInstance, request: FastifyRequest, record: ProposalRecord, content: ProposalContent,
  transition: Transition
): Promise<void> {
  for (const { run } of checksOf(app, request, finalWrite(record, content, transition))) await run()
  await app.responses.resumeTurn(request, () => assertNoOtherRollout(app.database, content, record.rollout!))
}

/** The write is rejected if a rule or a token of one of the two people changes before it is applied. */
function checkedRecords (
  { database: { access } }: FastifyInstance, request: FastifyRequest, record: ProposalRecord
): AccessCheck {
  const own = access.tokens.get(request.caller?.standing?.token ?? '')
  const authors = access.tokenOf(record.author.identity ?? '', record.author.tokenId ?? '')
  const tokens = [own, authors].flatMap((token) => token === undefined ? [] : access.lineOf(token))
  return { epoch: access.epoch, expectedTokens: tokens.map(({ name, id = '', hash }) => ({ name, id, hash })) }
}

/**
 * @returns the reason
 * @throws Problem PROPOSAL_CHANGED if another step was first, such as a second approval
 */
async function endOutdated (app: FastifyInstance, record: ProposalRecord, problem: Problem): Promise<string> {
  const { database, raft } = app
  const conflict = await findProposalConflict(database, await readProposalContent(database.store, record.id))
  const reason = conflict ?? detailOf(app, problem).split('. ', 1)[0]!
  await raft.propose(asAutomatic(conflictWrite(record, reason), database.clusterVersion))
  const { state } = database.proposals.byId.get(record.id)!
  if (state === 'outdated' || state === 'aborted') return reason
  throw new Problem('PROPOSAL_CHANGED', { id: record.id })
}

function outdated (id: number, permitted: Permitted, reason: string): Problem {
  return new Problem('PROPOSAL_OUTDATED', { id, reason: permitted.reasonOf({ type: 'outdated', reason })! })
}
