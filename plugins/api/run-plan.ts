/* Reverts, undos and promotions are planned writes: the node computes their changes, and a dry run shows them. */
import { createHash } from 'node:crypto'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { Slices } from '../../lib/pacing/slices.ts'
import { jsonArray, jsonBytesWith } from '../../model/json/raw-json.ts'
import { validateMessage } from '../../model/names.ts'
import { Problem, type ProblemCode } from '../../model/problem.ts'
import { clientLeft } from '../http/problems/client-left.ts'
import type { Operation } from '../../model/types.ts'
import type { PlannedOperation } from '../../storage/plan/planned-changes.ts'
import { addSealedDefaults } from '../../storage/plan/sealed-defaults.ts'
import { checkFault } from '../http/checks.ts'
import type { Submission, SubmissionResult } from '../seams/plans.ts'
import type { WriteRequest } from '../writes/index.ts'
import { memoryOf } from '../writes/memory-of.ts'
import { retryConflicts } from '../../model/retry-conflicts.ts'
import { isSubmission } from './submission.ts'

type PlanRequest = FastifyRequest & { body: Submission & { plan?: string, message?: string } }

export interface Plan {
  changes: PlannedOperation[]
  /** The revision at which the data was read. */
  revision: number
  /** The conditions and options of the write. */
  write: Omit<WriteRequest, 'then'>
  defaultMessage?: string
  /** Identifies the wanted values, if they can differ between two equal requests. */
  sourceHash?: string
  /** The first and the last fields of the response. */
  subject?: object
  details: object
}

export interface PlanResult {
  fields: object
  /** A JSON array. */
  changes: Buffer
  submitted?: SubmissionResult
}

const attemptsMax = 5

/** Another client has changed the data since the write was planned, and a new plan can succeed. */
const conflicts: ProblemCode[] = [
  'PRECONDITION_FAILED', 'TENANT_NOT_FOUND', 'TENANT_EXISTS', 'COLLECTION_NOT_FOUND', 'COLLECTION_EXISTS',
  'TENANT_NOT_EMPTY', 'COLLECTION_NOT_EMPTY', 'TENANT_RENAMED', 'LEASE_NOT_FOUND', 'PLAN_OUTDATED', 'PROPOSAL_CHANGED',
]

/**
 * Plans a write, and submits, tries or makes it. Plans again after a conflict. The route must set `takesTurn`.
 *
 * @param readPlan must check that the caller may read the values in the changes
 * @throws Problem PLAN_OUTDATED; those of `readPlan` and of a write
 */
export async function runPlan (
  request: PlanRequest, reply: FastifyReply, readPlan: () => Promise<Plan>
): Promise<PlanResult> {
  const { server: app, body } = request
  if (body.message !== undefined) checkFault(validateMessage(body.message), '/message')
  // Checks the headers before any data is read.
  app.prepareWrite(request, { then: [] })
  let isPlanned = false

  async function attempt (): Promise<PlanResult> {
    isPlanned = false
    await app.raft.readBarrier()
    const plan = await readPlan()
    await addSealedDefaults(app.database, plan.changes)
    const { id, changes } = await render(plan)
    const { revision } = plan
    if (isOutdated(body.plan, id, plan)) throw new Problem('PLAN_OUTDATED', { revision })
    isPlanned = true
    const fields = { ...plan.subject, previous: revision, revision, plan: id, ...plan.details }
    if (plan.changes.length === 0) return { fields, changes }
    const write = { ...plan.write, then: operationsOf(request, plan), planBytes: changes.length }
    const submitted = isSubmission(body) ? await app.seams.plans.submit(request, write, body) : null
    if (submitted !== null) return { fields, changes, submitted }
    if (body.dryRun === true) return { fields: { ...fields, ...await app.tryWrite(request, write) }, changes }
    // A slow hook must not delay reads.
    request.yieldTurn?.(memoryOf(write))
    return { fields: { ...fields, ...await writeUnlessLeft(request, reply, write) }, changes }
  }

  return await retryConflicts(attemptsMax, ({ code }) => isPlanned && conflicts.includes(code), (isRetry) => {
    if (!isRetry) return attempt()
    request.endTurn?.()
    return app.responses.retries.run(request.owner, () => app.responses.inTurn(request, attempt))
  })
}

/** The id is a hash of the changes, the current values, and the revisions of deleted tenants and collections. */
async function render ({ changes, sourceHash }: Plan): Promise<{ id: string, changes: Buffer }> {
  const slices = new Slices()
  const hash = createHash('sha256').update('[')
  const texts: Buffer[] = []
  for (const change of changes) {
    if (slices.isOver) await slices.next()
    const { type, tenant, collection, key, name, ttlSeconds, keepPrevious, lease, before, inherited, data } = change
    const names = { type, tenant, collection, key, name, ttlSeconds, keepPrevious, lease }
    const values = { inherited: inherited?.data, before, data }
    const text = jsonBytesWith({ ...names, inheritedFrom: inherited?.from }, values)
    hash.update(texts.length === 0 ? '' : ',').update(text)
    texts.push(text)
  }
  const deleted = changes.map(({ newest }) => newest ?? '').join()
  const id = hash.update(`]${deleted}`).digest('base64url').slice(0, 16)
  return { id: sourceHash === undefined ? id : `${id}.${sourceHash}`, changes: jsonArray(texts) }
}

function isOutdated (previewed: string | undefined, id: string, { changes, sourceHash }: Plan): boolean {
  if (previewed === undefined || previewed === id) return false
  // If the data already has the previewed values, the response to an earlier request may have been lost.
  const hasSameSource = sourceHash === undefined || previewed.endsWith(`.${sourceHash}`)
  return changes.length > 0 || !hasSameSource
}

function operationsOf ({ body, headers }: PlanRequest, { changes, defaultMessage }: Plan): Operation[] {
  // `prepareWrite` adds the message of the header.
  const message = body.message ?? (headers['changewell-message'] === undefined ? defaultMessage : undefined)
  const notes = message === undefined ? {} : { message }
  return changes.map(({ before, inherited, newest, ...operation }) => Object.assign(operation, notes))
}

/** A client that has left may have given up long ago, and would not learn which changes were made. */
function writeUnlessLeft (request: FastifyRequest, reply: FastifyReply, write: WriteRequest): Promise<object> {
  const refusal = (): Problem | null => (
    request.socket.destroyed ? clientLeft() : null)
  return request.server.write(request, reply, { ...write, refusal }, ({ written, revision }) => (
    { previous: written[0]!.revision - 1, revision }))
}
