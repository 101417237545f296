import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { assertClusterVersion } from '../../model/cluster-version.ts'
import { decodeCollectionUpdate } from '../../model/collection-update.ts'
import { importBytesMax, importChangesMax } from '../../model/import-limits.ts'
import { parseEnvelope } from '../../model/json/envelope.ts'
import { joinParts } from '../../model/mark.ts'
import { validateMessage, validateTenantName } from '../../model/names.ts'
import { Problem } from '../../model/problem.ts'
import { Type } from '../../lib/schema-type.ts'
import type { Compare } from '../../model/types.ts'
import { writeStartOf } from '../../storage/read/write-bounds.ts'
import { checkFault } from '../http/checks.ts'
import { newMessage, newTags, problems, writeHeaders } from '../http/route-schemas.ts'
import type { SuccessfulOutcome, WriteRequest } from '../writes/index.ts'
import { assertUndoable, change, expectationOf, operationOf } from './import-changes.ts'
import { checkCommit, statedCommit } from './import-commit.ts'
import { markChange } from './import-mark.ts'
import { admitRevert, isRevert } from './import-revert.ts'
import { skippedChecks } from './planned-write.ts'
import { acceptSubmission, isSubmission, plannedStaging, submission, submitted } from './submission.ts'

/** Interval between reads of the history while a snapshot is being installed. */
const retryMs = 50

/** Leaders of earlier cluster versions do not check these changes together with the others. */
const laterTypes = ['collection-update', 'collection-delete', 'tenant-delete']

const body = Type.Object({
  changes: Type.Array(change, { minItems: 1, maxItems: importChangesMax, description: 'The changes to make, in order.' }),
  tags: Type.Optional(newTags),
  message: Type.Optional(newMessage),
  commit: statedCommit,
  dryRun: Type.Optional(Type.Boolean({ description: 'Writes nothing, but fails if the import would fail. Validation hooks are called with `"dryRun":true`. The role `read` is enough: see `skippedChecks`.' })),
  mark: Type.Optional(markChange),
  isRevert,
  ...submission,
}, {
  additionalProperties: false,
  examples: [{ changes: [{ type: 'put', tenant: 'acme', collection: 'settings', key: 'example', data: 3 }], message: 'Release 42', dryRun: true }],
})

export const imported = Type.Object({
  previous: Type.Integer({ minimum: 0, description: 'The revision before the import.' }),
  revision: Type.Integer({ minimum: 0, description: 'The revision after the import. Equals `previous` for a dry run.' }),
  skippedChecks,
  staging: plannedStaging,
}, { examples: [{ previous: 1042, revision: 1043 }] })

async function imports (instance: FastifyInstance): Promise<void> {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const { bodyBytesMax } = app.config

  app.post('/imports', {
    config: { role: 'any' },
    bodyLimit: Math.max(bodyBytesMax, Math.min(4 * bodyBytesMax, importBytesMax)),
    schema: {
      operationId: 'importChanges',
      summary: 'Import data',
      description: 'Changes tenants, collections, keys, sharing and schemas in one atomic write. ' +
        'Each change requires the roles of its own route, but a dry run requires only `read`. ' +
        'Values are checked against the schemas as they are after the write. Tenants and collections are deleted only if they are empty by then. ' +
        'The types `collection-update`, `collection-delete` and `tenant-delete` require cluster version 3. ' +
        `The body can be four times as large as other bodies, up to ${importBytesMax / 1024 / 1024} MiB.`,
      tags: ['changes'],
      headers: writeHeaders,
      querystring: Type.Object({}, { additionalProperties: false }),
      body,
      response: { 200: imported, 202: submitted, ...problems },
    },
  }, async (request, reply) => {
    const { changes, tags, message, dryRun } = request.body
    if (message !== undefined) checkFault(validateMessage(message), '/message')
    if (tags !== undefined) checkTagCopies(tags, changes.length)
    const then = changes.map((one, place) => operationOf(one, `/changes/${place}`, message, bodyBytesMax))
    if (tags !== undefined) for (const operation of then) operation.tags = tags
    const conditional = [...changes.keys()].filter((place) => changes[place]!.ifRevision !== undefined)
    const compare = conditional.map((place) => {
      const { tenant, collection, key, ifRevision } = changes[place]!
      return { tenant, collection, key, revision: ifRevision } as Compare
    })
    const at = (branch: string, place: number): string => `/changes/${branch === 'compare' ? conditional[place] : place}`
    const write: WriteRequest = { compare, then, at, fields: { tags: '/tags' }, allowsReaders: dryRun === true }
    const { mark } = request.body
    if (mark !== undefined) checkFault(validateTenantName(mark.tenant), '/mark/tenant')
    if (mark !== undefined && dryRun !== true) write.mark = joinParts(mark)
    if (request.body.propose === true) write.role = 'propose'
    if (request.body.commit !== undefined) {
      checkCommit(request.body.commit)
      write.commit = request.body.commit
    }
    if (request.body.isRevert === true) await app.responses.inTurn(request, () => admitRevert(request, write))
    const hasLaterTypes = then.some(({ type }) => laterTypes.includes(type))
    async function completeWrite (): Promise<void> {
      await checkLaterTypes(request, write)
      write.expectedCollections = changes.flatMap((one, place) => {
        if (one.ifSchemas === undefined) return []
        app.access.of(request).assert('read', one.tenant, `/changes/${place}`)
        return expectationOf(one, app.database.catalog)
      })
    }
    const stored = !isSubmission(request.body)
      ? null
      : await app.responses.inTurn(request, async () => {
        if (hasLaterTypes) await completeWrite()
        return await app.seams.plans.submit(request, write, request.body).catch(withoutForceHint)
      })
    if (stored !== null) {
      if (dryRun !== true) return acceptSubmission(reply, stored)
      const { database: { revision } } = app
      const { staging, skippedChecks } = stored
      return { previous: revision, revision, staging, ...skippedChecks && { skippedChecks } }
    }
    if (dryRun === true) {
      const skipped = await app.responses.inTurn(request, async () => {
        if (hasLaterTypes) await completeWrite()
        return await app.tryWrite(request, write).catch(withoutForceHint)
      })
      return { previous: app.database.revision, revision: app.database.revision, ...skipped }
    }
    if (hasLaterTypes) await app.responses.inTurn(request, completeWrite)
    const outcome = await app.write(request, reply, write, (done) => done).catch(withoutForceHint)
    const { written: [first], revision } = outcome as SuccessfulOutcome
    // The first put can create an inherited collection, which is an earlier change of the same write.
    const mayStartEarlier = then[0]!.type === 'put' && first!.created
    const start = mayStartEarlier ? await findStart(first!.revision) : first!.revision
    return { previous: start - 1, revision }
  })

  /** @throws Problem FORBIDDEN, CLUSTER_VERSION_TOO_LOW, INVALID_FIELD, INVALID_SCHEMA */
  async function checkLaterTypes (request: FastifyRequest, write: WriteRequest): Promise<void> {
    app.prepareWrite(request, write)
    await app.raft.readBarrier()
    const { catalog } = app.database
    assertClusterVersion(app.database, 3)
    const reader = app.canWrite(request, write.then) ? undefined : request.owner
    const deadline = performance.now() + app.config.requestTimeoutSeconds * 1000
    const isWanted = (): boolean => !request.socket.destroyed && performance.now() < deadline
    const compiled = new Set<string>()
    for (const [place, { type, tenant, data }] of write.then.entries()) {
      const update = type === 'collection-update' ? decodeCollectionUpdate(data!) : null
      if (update === null || 'shared' in update || update.schema === null) continue
      // The check of the existing values reveals them.
      app.access.of(request).assert('read', tenant, `/changes/${place}`)
      if (compiled.has(update.schema)) continue
      compiled.add(update.schema)
      try {
        // Rejects duplicate members.
        parseEnvelope(Buffer.from(update.schema), app.config.jsonDepthMax)
        await app.seams.schemas.assertCompiles(update.schema, catalog.tenant(tenant!)?.path ?? [], isWanted, reader)
      } catch (error) {
        if (!(error instanceof Problem) || !['INVALID_SCHEMA', 'INVALID_JSON'].includes(error.code)) throw error
        const { reason } = (error as Problem<'INVALID_SCHEMA'>).params
        throw new Problem('INVALID_SCHEMA', { reason }, { pointer: `/changes/${place}` })
      }
    }
    assertUndoable(write.then, catalog)
  }

  /**
   * Returns the first revision of an applied write. Waits if a snapshot is being installed. The error of the read must
   * not reach the client, because NOT_READY and STORAGE_FAILED say that nothing was written.
   *
   * @throws Problem OUTCOME_UNKNOWN
   */
  async function findStart (revision: number): Promise<number> {
    const deadline = performance.now() + app.config.writeTimeoutSeconds * 1000
    for (;;) {
      try {
        return await writeStartOf(app.database.store, revision)
      } catch (error) {
        const isInstalling = error instanceof Problem && error.code === 'NOT_READY'
        if (!isInstalling || performance.now() > deadline) {
          throw new Problem('OUTCOME_UNKNOWN', { reason: 'the history of the import is not readable' }, { cause: error })
        }
        await sleep(retryMs)
      }
    }
  }
}

/** Each change stores the tags, so a small body could cause a very large write. */
function checkTagCopies (tags: string[], copies: number): void {
  if (copies * Buffer.byteLength(tags.join('')) <= importBytesMax) return
  checkFault(`must have at most ${importBytesMax / 1024 / 1024} MiB in all changes together. Use shorter tags, or divide the import`, '/tags')
}

/** The message for `existing` recommends `force`, which an import does not have. */
function withoutForceHint (error: unknown): never {
  if (!(error instanceof Problem) || error.code !== 'SCHEMA_VIOLATED') throw error
  const { existing, ...violations } = (error as Problem<'SCHEMA_VIOLATED'>).params
  throw new Problem('SCHEMA_VIOLATED', violations)
}

export default fp(imports, { name: 'api/imports', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'fairness', 'writes', 'seams'] })
