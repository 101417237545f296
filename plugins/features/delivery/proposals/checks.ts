import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Update } from '../../../../model/proposal-record.ts'
import { refusalOf } from '../../../../model/protection.ts'
import { Problem } from '../../../../model/problem.ts'
import type { ReviewNote } from '../../../../model/review-note.ts'
import type { WriteDraft } from '../../../../model/types.ts'
import { assertNoLateValue } from '../../../../storage/plan/late-values.ts'
import { boundValuesOf } from '../../schemas/bindings.ts'
import { memoryOf } from '../../../writes/memory-of.ts'

export interface Check {
  type: 'schemas' | 'hooks' | 'data'
  /** The collections whose schemas apply, or the names of the hooks. */
  names: string[]
  /** @throws Problem if the check fails */
  run: () => Promise<void>
}

/** Returns the checks that the write of a proposal would have to pass now. Call this after a read barrier. */
export function checksOf (app: FastifyInstance, request: FastifyRequest, write: WriteDraft): Check[] {
  const { config, database, seams, writeChecks } = app
  const deadline = performance.now() + (config.requestTimeoutSeconds + config.writeTimeoutSeconds) * 1000
  const isWanted = (): boolean => !request.socket.destroyed && performance.now() < deadline
  const bound = write.skipsSchemas === true ? [] : boundValuesOf(database.catalog, write)
  const hooks = writeChecks.namesFor(write)
  return [{
    type: 'schemas',
    names: [...new Set(bound.map(({ collection }) => collection))],
    run: () => seams.schemas.dryRun(write, { isWanted }),
  }, {
    type: 'hooks',
    names: hooks,
    run () {
      // A slow hook must not delay reads.
      if (hooks.length > 0) request.yieldTurn?.(memoryOf(write))
      return writeChecks.dryRun(write, request.id, { proposed: true })
    },
  }, {
    type: 'data',
    names: [],
    async run () {
      const outcome = await app.responses.resumeTurn(request, () => database.tryWrite(write, null))
      if (!outcome.ok) throw app.rejectionOf(request, { then: [] }, outcome)
      const { rollout } = database.proposals.byId.get((write.step as Update).id) ?? {}
      const refusal = refusalOf(await app.responses.resumeTurn(request, () => database.reachOf(write)), rollout?.stages)
      if (refusal !== null) throw refusal
      await app.responses.resumeTurn(request, () => assertNoLateValue(database, write.then))
    },
  }]
}

/** Finds the values of a revert or an undo that their schemas would refuse. */
export async function readViolationNotes (
  app: FastifyInstance, request: FastifyRequest, write: WriteDraft
): Promise<{ notes: ReviewNote[], isTruncated: boolean }> {
  try {
    const values = boundValuesOf(app.database.catalog, write)
    if (values.length === 0) return { notes: [], isTruncated: false }
    const { violations, truncated = false } = await app.schemas.checker.check(values, () => !request.socket.destroyed)
    const notes = violations.map(({ tenant, collection, key, pointer, message }): ReviewNote => (
      { type: 'schema-violated', tenant, collection, key, detail: `${pointer} ${message}`.trim() }))
    return { notes, isTruncated: truncated }
  } catch (error) {
    // The check was too slow, or has found no worker.
    if (!(error instanceof Problem)) throw error
    return { notes: [], isTruncated: true }
  }
}
