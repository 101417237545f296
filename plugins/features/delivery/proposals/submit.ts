import { createHash, hash } from 'node:crypto'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { assertClusterVersion } from '../../../../model/cluster-version.ts'
import { commitOf } from '../../../../model/commit.ts'
import { isDecimal } from '../../../../model/names.ts'
import { Problem } from '../../../../model/problem.ts'
import {
  operationOf, proposalLimits, type Creation, type NewProposal, type ProposalContent,
} from '../../../../model/proposal-record.ts'
import { refusalOf } from '../../../../model/protection.ts'
import { signals, type Signal } from '../../../../model/requests.ts'
import type { Rollout } from '../../../../model/rollout-record.ts'
import type { Operation, WriteDraft } from '../../../../model/types.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { assertNoLateValue } from '../../../../storage/plan/late-values.ts'
import { contentTooLarge, planProposalContent } from '../../../../storage/plan/proposal-content.ts'
import type { Catalog } from '../../../../storage/rows/catalog.ts'
import { findDuplicate, hasSameExpect, storeOnce } from './duplicates.ts'
import { assertNoOtherRollout } from './other-rollouts.ts'
import { reachedDefaults, stagesOf } from './required-stages.ts'
import { planRollout } from './stages.ts'
import type { Submission } from '../../../seams/plans.ts'
import type { WriteRequest } from '../../../writes/index.ts'
import { describeAuthor } from './author.ts'
import { forecastFor, type ShownForecast } from '../trials/forecast.ts'
import { assertScope } from './permitted.ts'

export interface Submitted extends NewProposal {
  /** Absent in a dry run. */
  id?: number
  /** An earlier request has stored the proposal. */
  existing?: true
  forecast?: ShownForecast | undefined
  skippedChecks?: string[]
}

/**
 * Checks a write, and stores it as a proposal or starts it as a rollout. Returns null if a request with `rollout`
 * reaches no protection, and is to be written directly.
 *
 * @throws Problem if the write would be rejected, or cannot be proposed
 */
export async function submit (
  app: FastifyInstance, request: FastifyRequest, requested: WriteRequest,
  submission: Submission & Pick<Creation, 'replaces'>
): Promise<Submitted | null> {
  const { propose: needsApproval = false, stages, expect, dryRun = false, replaces } = submission
  const { database, raft } = app
  const role = needsApproval ? 'propose' : 'write'
  const allowsReaders = requested.allowsReaders === true && !needsApproval
  const write: WriteRequest = { ...requested, role, isProposed: true, allowsReaders }
  if (needsApproval || stages?.length) assertCanFit(write.then)
  await raft.readBarrier()
  const prepared = app.prepareWrite(request, write)
  const author = describeAuthor(app, request)
  assertCanSubmit(app, needsApproval && author.identity === undefined)
  const reach = await database.reachOf(prepared)
  if (!needsApproval && !stages?.length && reach.protections.length === 0) return null
  const then = prepared.then.map((operation) => withTenantName(database.catalog, operation))
  const access = app.access.of(request)
  // The proposal shows the current values to its author.
  for (const tenant of new Set(then.map((operation) => operation.tenant))) access.assert('read', tenant)
  const content = await planProposalContent(database, { ...prepared, then })
  const { tenants, scope } = tenantsOf(content)
  if (!allowsReaders) assertScope(access, role, scope)
  const text = Buffer.from(JSON.stringify(content))
  if (text.length > proposalLimits.contentBytes) throw contentTooLarge()
  // A caller that needs an approval must not decide what the next merge replaces.
  const { mark, ...withoutMark } = prepared
  const deferred = needsApproval ? mark : undefined
  const plan = createHash('sha256').update(text).update(String(deferred?.ifVersion ?? '')).digest('base64url').slice(0, 16)
  const skipped = await app.tryWrite(request, { ...write, planBytes: text.length + (write.planBytes ?? 0) })
  // A renewal must end the proposal that it replaces. A second rollout with explicit stages is a conflict.
  const canJoin = needsApproval ? replaces === undefined : !stages?.length
  const rollout = await app.responses.resumeTurn(request, async (): Promise<Rollout | undefined> => {
    const defaults = needsApproval && stages === undefined ? await reachedDefaults(database, { then }, content) : []
    const wanted = stages?.length ? stages : stagesOf(reach.protections, defaults)
    const planned = withExpect(database, await planRollout(database, content, wanted), expect)
    // A proposal can wait for the end of a freeze.
    const refusal = refusalOf(needsApproval ? { ...reach, freezes: [] } : reach, planned?.stages)
    if (refusal !== null) throw refusal
    // The content has each key of a recursive deletion.
    await assertNoLateValue(database, content.changes.map((change) => operationOf(change, undefined)))
    if (planned === undefined || needsApproval) return planned
    // A retry must get the outcome of its first attempt, and not a conflict with it.
    const isRetry = prepared.idempotency !== undefined && [...database.proposals.active.values()].some((other) => (
      other.plan === plan && !other.needsApproval && other.author.identity === author.identity &&
      hasSameExpect(other.rollout, planned)))
    if (isRetry) return planned
    await assertNoOtherRollout(database, content, planned).catch((error: unknown) => {
      if (!canJoin || findDuplicate(app, { plan, author, needsApproval, rollout: planned }) === undefined) throw error
    })
    return planned
  })
  const { message } = then[0]!
  const proposal: NewProposal = {
    author,
    needsApproval,
    ...message !== undefined && { message },
    ...commitOf(prepared.attribution?.review ?? {}),
    tenants,
    scope,
    changeCount: content.changes.length,
    contentBytes: text.length + (deferred?.content.length ?? 0),
    plan,
    ...rollout !== undefined && { rollout },
  }
  const forecast = rollout && await forecastFor(request, content, rollout)
  if (dryRun) return { ...proposal, ...skipped, forecast }
  const creation = creationWrite(deferred === undefined ? prepared : withoutMark, {
    proposal, content: { ...content, ...deferred && { mark: deferred } }, ...replaces && { replaces },
  })
  async function store (): Promise<number> {
    const origin = { requestId: request.id, traceparent: request.traceparent ?? undefined }
    const outcome = await raft.propose(creation, origin)
    if (!outcome.ok) throw app.rejectionOf(request, { then: [] }, outcome)
    return outcome.written[0]!.id!
  }
  const stored = canJoin ? await storeOnce(app, proposal, store) : { id: await store() }
  // A retry gets the proposal of its first attempt.
  return { ...database.proposals.byId.get(stored.id) ?? proposal, ...stored, forecast }
}

/** Stores the signals in a fixed order, so that equal requests are duplicates. */
function withExpect (database: Database, rollout: Rollout | undefined, expect: Signal[] = []): Rollout | undefined {
  if (rollout === undefined || expect.length === 0) return rollout
  assertClusterVersion(database, 6)
  return { ...rollout, expect: signals.filter((signal) => expect.includes(signal)) }
}

/** Refuses a large write before any work on its changes. The exact size is known only after the planning. */
function assertCanFit (operations: readonly Operation[]): void {
  if (operations.length > proposalLimits.changes) throw new Problem('PROPOSAL_TOO_LARGE', { limit: `${proposalLimits.changes} changes` })
  let bytes = 0
  for (const { key = '', data, tags = [] } of operations) {
    bytes += tags.reduce((sum, { length }) => sum + length, key.length + (data?.length ?? 0))
    if (bytes > proposalLimits.contentBytes) throw contentTooLarge()
  }
}

function assertCanSubmit ({ access, database: { clusterVersion } }: FastifyInstance, lacksIdentity: boolean): void {
  if (clusterVersion < 3) throw new Problem('CLUSTER_VERSION_TOO_LOW', { required: 3, clusterVersion })
  if (!lacksIdentity) return
  if (!access.isOn) throw new Problem('AUTH_NOT_ENABLED', { command: 'changewell auth enable' })
  throw new Problem('PROPOSAL_REFUSED', { reason: 'anonymous callers cannot propose. Sign in first' })
}

function withTenantName (catalog: Catalog, operation: Operation): Operation {
  const tenant = catalog.tenant(operation.tenant!)?.name ?? operation.tenant!
  if (isDecimal(tenant)) throw new Problem('TENANT_NOT_FOUND', { tenant })
  return { ...operation, tenant }
}

function tenantsOf ({ changes }: ProposalContent): Pick<NewProposal, 'tenants' | 'scope'> {
  const tenants = [...new Set(changes.map(({ tenant }) => tenant))].sort()
  if (tenants.length > proposalLimits.tenants) throw new Problem('PROPOSAL_TOO_LARGE', { limit: `${proposalLimits.tenants} tenants` })
  const needed = new Set(changes.map(({ type, tenant }) => type.startsWith('tenant-') ? parentOf(tenant) : tenant))
  const isIncluded = (name: string): boolean => name !== '*' && (needed.has(parentOf(name)) || isIncluded(parentOf(name)))
  return { tenants, scope: [...needed].filter((name) => !isIncluded(name)).sort() }
}

function parentOf (tenant: string): string {
  return tenant.includes('/') ? tenant.slice(0, tenant.lastIndexOf('/')) : '*'
}

/** The conditions of the request must hold now. Only those of the content must still hold at the approval. */
function creationWrite (prepared: WriteDraft, step: Creation): WriteDraft {
  const { content: { compare, expectedTenantNames, expectedCollections }, proposal: { needsApproval, rollout } } = step
  const write = {
    ...prepared, compare: [...prepared.compare, ...compare], then: [], expectedTenantNames, expectedCollections, step,
  }
  if (prepared.idempotency === undefined) return write
  // The same idempotency key must not return the outcome of a direct write.
  const stages = rollout?.stages.map(({ ring, seconds, check }) => [ring, seconds, check])
  const parts = [prepared.idempotency.fingerprint, needsApproval, stages, ...rollout?.expect ?? []]
  const digest = hash('sha256', JSON.stringify(parts), 'buffer')
  return { ...write, idempotency: { ...prepared.idempotency, fingerprint: digest.subarray(0, 16) } }
}
