/* The field `isRevert` of an import. */
import type { FastifyRequest } from 'fastify'
import { Type } from '../../lib/schema-type.ts'
import { Problem, type ProblemCode } from '../../model/problem.ts'
import { writeOf } from '../../model/proposal-record.ts'
import { findUndoneWrites, undoneWritesMax } from '../../storage/plan/undone-writes.ts'
import type { Submission } from '../seams/plans.ts'
import type { WriteRequest } from '../writes/index.ts'
import { isSubmission } from './submission.ts'

export const isRevert = Type.Optional(Type.Boolean({
  description: `States that the changes only take back up to ${undoneWritesMax} earlier writes, ` +
    'in the changed tenants and their descendants. If undos would make the same changes, and would only return to ' +
    'earlier values, the import passes protections and freezes like them. Otherwise, it fails with the code ' +
    '`REVERT_REFUSED`. Also requires `read`, and the names of tenants instead of their ids. ' +
    'Like an undo, it cannot have an idempotency key.',
}))

const undoRefusals: ProblemCode[] = ['UNDO_CONFLICT', 'UNDO_TOO_LARGE', 'REVISION_TRIMMED', 'REVISION_LOST']

/**
 * Lets a write pass protections and freezes. Needs a turn.
 *
 * @throws Problem REVERT_REFUSED, FORBIDDEN
 */
export async function admitRevert (request: FastifyRequest & { body: Submission }, write: WriteRequest): Promise<void> {
  const app = request.server
  if (isSubmission(request.body)) throw new Problem('REVERT_REFUSED', { reason: 'it asks for a proposal or a rollout' })
  // The retry of an applied revert would be refused here, and would never get its first outcome.
  if (request.headers['idempotency-key'] !== undefined) {
    throw new Problem('REVERT_REFUSED', { reason: 'it has the header Idempotency-Key' })
  }
  app.prepareWrite(request, write)
  await app.raft.readBarrier()
  const access = app.access.of(request)
  for (const [place, { tenant }] of write.then.entries()) access.assert('read', tenant, `/changes/${place}`)
  const writes = await findUndoneWrites(app.database, write.then, {
    authored: access.authored,
    assertAllowed (tenant) {
      if (!access.can('read', tenant)) access.assert('read', undefined)
    },
    findConsumed: app.seams.plans.consumedFor(request),
  }).catch((error: unknown) => {
    if (error instanceof Problem && undoRefusals.includes(error.code)) return null
    throw error
  })
  if (writes === null) {
    throw new Problem('REVERT_REFUSED', { reason: 'no undo returns to earlier values with exactly these changes' })
  }
  write.isRepair = true
  // A write can end only one proposal or rollout.
  const whole = writes.find(({ isPart }) => !isPart)
  const records = [...app.database.proposals.byId.values()]
  const record = whole && records.find((each) => writeOf(each)?.revision === whole.revision)
  if (record?.state === 'applied') write.undoes = record
}
