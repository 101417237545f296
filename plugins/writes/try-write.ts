import type { FastifyInstance, FastifyRequest } from 'fastify'
import { versionRefusal } from '../../model/cluster-version.ts'
import type { WriteDraft } from '../../model/types.ts'
import type { Access } from '../auth/callers/caller.ts'
import { DryRunRights } from './dry-run-rights.ts'
import { memoryOf } from './memory-of.ts'
import type { WriteRequest } from './write-request.ts'

/** Makes the checks of a write in the order of a real one. See `FastifyInstance.tryWrite`. */
export async function tryWrite (
  app: FastifyInstance, request: FastifyRequest, write: WriteRequest
): Promise<{ skippedChecks?: string[] }> {
  const { database } = app
  const draft = app.prepareWrite(request, write)
  await app.raft.readBarrier()
  const refusal = versionRefusal(draft, database.clusterVersion)
  if (refusal !== null) throw refusal

  const access = app.access.of(request)
  const isReader = write.allowsReaders === true && !app.canWrite(request, write.then)
  await trySchemas(app, request, draft, isReader ? access : null)
  if (!isReader) await tryHooks(app, request, draft, write)

  // Null turns protections and freezes off.
  const guards = write.isProposed === true ? null : undefined
  const outcome = await app.responses.resumeTurn(request, () => database.tryWrite(draft, guards))
  if (!outcome.ok) {
    // The quotas are the last check. A reader may not see them, or the usage of an ancestor.
    const isHidden = isReader && outcome.code === 'QUOTA_EXCEEDED'
    if (!isHidden) throw app.rejectionOf(request, write, outcome)
  }
  if (!isReader) return {}
  return { skippedChecks: new DryRunRights(access, database).skippedChecks(write.then) }
}

function trySchemas (
  { config, seams }: FastifyInstance,
  request: FastifyRequest,
  draft: WriteDraft,
  reader: Access | null
): Promise<unknown> {
  const timeoutSeconds = config.requestTimeoutSeconds + config.writeTimeoutSeconds
  const deadline = performance.now() + timeoutSeconds * 1000
  return seams.schemas.dryRun(draft, {
    isWanted: () => !request.socket.destroyed && performance.now() < deadline,
    reader: reader === null ? undefined : { owner: request.owner, access: reader },
  })
}

function tryHooks (
  { writeChecks }: FastifyInstance, request: FastifyRequest, draft: WriteDraft, write: WriteRequest
): Promise<unknown> {
  // A slow hook must not delay reads.
  if (writeChecks.namesFor(draft).length > 0) request.yieldTurn?.(memoryOf(write))
  return writeChecks.dryRun(draft, request.id, write.isProposed === true ? { proposed: true } : {})
}
