/* Every write passes these steps, so a plain put must not wait or allocate much in them. */
import type { FastifyInstance } from 'fastify'
import { invalidField, Problem } from '../../model/problem.ts'
import type { WriteDraft } from '../../model/types.ts'
import { expectedTenantNames, type Catalog } from '../../storage/rows/catalog.ts'
import type { Access } from '../auth/callers/caller.ts'
import { rejectConditions } from '../http/checks.ts'
import { addAuthor, reviewOf, undoStepOf } from './attribution.ts'
import { checkSyntax } from './check-syntax.ts'
import { DryRunRights } from './dry-run-rights.ts'
import { addGuardFlags } from './guards.ts'
import { emergencyHeader, emergencyOf, messageOf } from './headers.ts'
import { idempotencyKeyOf, idempotencyOf } from './idempotency.ts'
import { assertPermissions, assertRoleForOperations } from './permissions.ts'
import type { WriteRequest, WriteSender } from './write-request.ts'

/**
 * Checks a write, and converts it to a draft. The order of the checks decides which error a request
 * with several faults gets.
 *
 * @throws Problem if the write is rejected
 */
export function prepareWrite (
  app: FastifyInstance, request: WriteSender, write: WriteRequest
): WriteDraft {
  const { config, database } = app
  const access = app.access.of(request)

  const readerRights = write.allowsReaders ? new DryRunRights(access, database) : null
  assertPermissions(access, write, readerRights)
  if (!write.supportsConditions) rejectConditions(request)
  assertDiskSpace(app)
  checkSyntax(write, config)
  const emergency = emergencyOf(request)
  if (emergency !== null) assertDirectWrite(access, write)

  // An earlier version has no protection, and cannot store the reason in a field of its own.
  const hasGuards = database.clusterVersion >= 4
  const message = messageOf(request) ?? (hasGuards ? null : emergency)
  if (message !== null) addDefaultMessage(write, message)

  const draft = contentOf(write, database.clusterVersion)
  const { authored } = access
  const key = idempotencyKeyOf(request, write, config.idempotencyKeyBytesMax)
  if (key !== null) draft.idempotency = idempotencyOf(key, authored, draft, write.commit)

  // The remaining fields are not part of the fingerprint, because they can differ in a retry.
  if (write.expectedCollections?.length) draft.expectedCollections = write.expectedCollections
  addAuthor(draft, authored, reviewOf(request, write, hasGuards ? emergency : null))
  if (write.undoes !== undefined) draft.step = undoStepOf(write.undoes, authored)
  if (hasGuards) addGuardFlags(draft, write, emergency !== null, access, database.catalog)
  expectPermittedNames(draft, access, database.catalog)
  return draft
}

function assertDiskSpace ({ diskSpace }: FastifyInstance): void {
  const { isLow, freeBytes, neededBytes } = diskSpace
  if (isLow) throw new Problem('DISK_FULL', { freeBytes, neededBytes })
}

/** An emergency write cannot be proposed, and needs the role `write` on any route. */
function assertDirectWrite (access: Access, write: WriteRequest): void {
  const { role = 'write', isProposed } = write
  if (isProposed || role === 'propose') {
    const reason = 'cannot be combined with a proposal or a rollout: ' +
      'an emergency write is direct, and needs the role write'
    throw invalidField(emergencyHeader, reason)
  }
  if (role !== 'write') assertRoleForOperations(access, write, 'write', null)
}

function addDefaultMessage ({ then, else: otherwise }: WriteRequest, message: string): void {
  for (const operation of then) operation.message ??= message
  for (const operation of otherwise ?? []) operation.message ??= message
}

/** Returns a draft with only the fields that are equal in each retry of the write. */
function contentOf (write: WriteRequest, clusterVersion: number): WriteDraft {
  const draft: WriteDraft = { kind: 'write', compare: write.compare ?? [], then: write.then }
  if (write.else !== undefined) draft.else = write.else
  // A cluster of version 1 has no schemas, and its nodes do not know the flag.
  if (write.skipsSchemas && clusterVersion >= 2) draft.skipsSchemas = true
  if (write.expectedTenantNames?.length) draft.expectedTenantNames = write.expectedTenantNames
  if (write.mark !== undefined) draft.mark = write.mark
  return draft
}

/**
 * Permissions apply to tenant names, and a tenant in the write may be renamed before the write is
 * applied. The state machine checks these names again when it applies the write.
 */
function expectPermittedNames (draft: WriteDraft, access: Access, catalog: Catalog): void {
  const dependsOnNames = !access.writesAll || (draft.compare.length > 0 && !access.seesAll)
  if (!dependsOnNames) return
  const expected = expectedTenantNames(draft, catalog).filter(({ name }) => name !== null)
  if (expected.length > 0) draft.expectedTenantNames = expected
}
