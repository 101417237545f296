import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import fp from 'fastify-plugin'
import { expectedTenantNames } from '../../storage/rows/catalog.ts'
import { invalidField, Problem, type OperationPlace } from '../../model/problem.ts'
import { versionRefusal } from '../../model/cluster-version.ts'
import { encodeDraft } from '../../model/command.ts'
import { recordedCommit, type StatedCommit } from '../../model/commit.ts'
import type { MarkChange } from '../../model/mark.ts'
import type { ProposalRecord } from '../../model/proposal-record.ts'
import { guardLimits } from '../../model/protection.ts'
import type {
  Compare, ExpectedCollection, ExpectedTenantName, Operation, Outcome, WriteDraft,
} from '../../model/types.ts'
import { validateCollectionName, validateMessage, validateReference, validateTenantName } from '../../model/names.ts'
import { rejectConditions, checkFault, checkKey, checkTag, keyFault } from '../http/checks.ts'
import type { Access } from '../auth/callers/caller.ts'
import type { DataRole } from '../auth/rights/rights.ts'
import { keyWithIdentity, redactParams } from '../auth/callers/redaction.ts'
import { referenceTo } from '../http/references.ts'
import { partyOf } from '../../model/party.ts'
import { DryRunRights } from './dry-run-rights.ts'
import { assertUnguarded, isBlind, rebindGuards } from './guards.ts'
import { memoryOf } from './memory-of.ts'
import { addAborts } from './repair.ts'
import { serverTiming } from './server-timing.ts'

type Branch = OperationPlace['branch']

export interface WriteRequest {
  compare?: Compare[]
  then: Operation[]
  else?: Operation[]
  /**
   * Returns the JSON pointer of an operation, such as `/changes/0`, for errors. Omit this function if the body is one
   * operation.
   */
  at?: (branch: Branch, place: number) => string
  /** Names of the fields in the body, for errors. Fields with the same name as in `Operation` can be omitted. */
  fields?: Partial<Record<keyof Operation, string>>
  /**
   * True if `compare` includes the conditions of `If-Match` and `If-None-Match`. If false, requests with these headers
   * are rejected.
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
  /** Marks a dry run for a proposal or a rollout in the calls of hooks. It ignores protections and freezes. */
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

export type SuccessfulOutcome = Extract<Outcome, { ok: true }>
export type RejectedOutcome = Extract<Outcome, { ok: false }>

interface Reply {
  code: (status: 202) => unknown
  header: (name: 'location' | 'server-timing', value: string) => unknown
}

type Ack = 'commit' | 'leader' | 'queue'

declare module 'fastify' {
  interface FastifyInstance {
    /**
     * Checks permissions, names and limits of an atomic write, and converts it to a draft.
     *
     * @throws Problem if the write is rejected
     */
    prepareWrite: (request: Pick<FastifyRequest, 'headers' | 'caller'>, write: WriteRequest) => WriteDraft
    /** Returns the problem for a write that the database has rejected. */
    rejectionOf: (request: Pick<FastifyRequest, 'caller'>, write: WriteRequest, outcome: RejectedOutcome) => Problem
    /**
     * Checks permissions, names and limits, then proposes an atomic write. Waits until the write is applied, then
     * returns the result of `toResponse`. With `ack=leader` or `ack=queue`, returns a receipt and sets status 202.
     *
     * @throws Problem if the write is rejected
     */
    write: <Result>(
      request: FastifyRequest, reply: Reply, write: WriteRequest, toResponse: (outcome: SuccessfulOutcome) => Result
    ) => Promise<Result | { receipt: string }>
    /**
     * Makes all checks of `write`, including the schemas, the validation hooks and the quotas, but changes nothing.
     * Returns the checks that it has left out because of `allowsReaders`.
     *
     * @throws Problem if the write would be rejected
     */
    tryWrite: (request: FastifyRequest, write: WriteRequest) => Promise<{ skippedChecks?: string[] }>
    /** Returns true if the caller has the roles for all operations. */
    canWrite: (request: FastifyRequest, operations: readonly Operation[]) => boolean
  }
}

/**
 * Adds `app.write`, with which routes write data. If a request can contain several writes, its route calls
 * `prepareWrite` and `rejectionOf` instead.
 */
async function writes (app: FastifyInstance): Promise<void> {
  const { config } = app
  const limits: NameLimits = {
    keyBytesMax: config.keyBytesMax, tagsMax: config.tagsMax, tagBytesMax: config.tagBytesMax,
  }

  const rightsOf = (access: Access): DryRunRights => new DryRunRights(access, () => app.database.catalog)

  app.decorate('prepareWrite', (request, {
    compare = [], then, else: otherwise, at = () => '', fields = {}, supportsConditions = false, idempotencyKey,
    skipsSchemas = false, expectedTenantNames: plannedNames = [], expectedCollections = [], allowsReaders = false,
    role = 'write', undoes, isProposed = false, isRepair = false, mark, commit,
  }) => {
    const access = app.access.of(request)
    const dryRunRights = allowsReaders ? rightsOf(access) : null
    assertPermissions(access, { compare, then, else: otherwise ?? [], role }, at, dryRunRights)
    if (mark !== undefined) access.assert(role, mark.tenant, '/mark')
    if (!supportsConditions) rejectConditions(request)
    const { isLow, freeBytes, neededBytes } = app.diskSpace
    if (isLow) throw new Problem('DISK_FULL', { freeBytes, neededBytes })
    const place: Place = { branch: 'compare', number: 0, at, fields }
    for (; place.number < compare.length; place.number++) checkCompare(compare[place.number]!, place, limits)
    checkOperations(then, 'then', place, limits)
    if (otherwise !== undefined) checkOperations(otherwise, 'else', place, limits)
    const emergency = emergencyOf(request)
    if (emergency !== null && (isProposed || role === 'propose')) {
      checkFault('cannot be combined with a proposal or a rollout: an emergency write is direct, and needs the role write', emergencyHeader)
    }
    if (emergency !== null && role !== 'write') assertPermissions(access, { compare, then, else: otherwise ?? [], role: 'write' }, at, null)
    // An earlier version has no protection, and cannot store the reason in a field of its own.
    const hasGuards = app.database.clusterVersion >= 4
    const message = textOf(request, 'changewell-message') ?? (hasGuards ? null : emergency)
    if (message !== null) for (const operation of [...then, ...otherwise ?? []]) operation.message ??= message
    const write: WriteDraft = { kind: 'write', compare, then }
    if (otherwise !== undefined) write.else = otherwise
    // A cluster of version 1 has no schemas, and its nodes do not know the flag.
    if (skipsSchemas && app.database.clusterVersion >= 2) write.skipsSchemas = true
    if (plannedNames.length > 0) write.expectedTenantNames = plannedNames
    // The stated commit is part of the fingerprint. Its confirmation is not, because a retry can have another token.
    if (commit !== undefined) write.attribution = { review: recordedCommit(commit) }
    if (mark !== undefined) write.mark = mark
    const key = idempotencyKeyOf(request, idempotencyKey, config.idempotencyKeyBytesMax)
    const { authored } = access
    if (key !== null) write.idempotency = { key: keyWithIdentity(key, authored), fingerprint: fingerprintOf(write) }
    // Not part of the fingerprint, because a retry finds other revisions.
    if (expectedCollections.length > 0) write.expectedCollections = expectedCollections
    if (authored.author !== undefined) write.author = authored.author
    if (authored.attribution !== undefined) write.attribution = authored.attribution
    if (commit !== undefined) {
      const principal = request.caller?.principal
      const job = principal?.kind === 'issuer' ? principal.credential.commit : undefined
      write.attribution = { ...authored.attribution, review: recordedCommit(commit, job) }
    }
    if (undoes !== undefined) {
      write.attribution = { ...write.attribution, review: { undoneProposal: undoes.id } }
      write.step = { id: undoes.id, version: undoes.version, state: 'undone', event: { type: 'undone', ...partyOf(authored) } }
    }
    if (hasGuards && emergency !== null) {
      write.attribution = { ...write.attribution, review: { ...write.attribution?.review, emergency } }
    }
    if (hasGuards && !isProposed && (isRepair || emergency !== null)) write.repair = { aborts: [] }
    if (hasGuards && !access.seesAll && isBlind(access, write, app.database.catalog)) write.isBlind = true
    // Permissions apply to tenant names, and a tenant in the write may be renamed before the write is applied. The
    // state machine checks these names again when it applies the write.
    if (!access.writesAll || (compare.length > 0 && !access.seesAll)) {
      const expected = expectedTenantNames(write, app.database.catalog).filter(({ name }) => name !== null)
      if (expected.length > 0) write.expectedTenantNames = expected
    }
    return write
  })

  app.decorate('rejectionOf', (request, { at = () => '' }, { code, params, at: place }) => {
    const pointer = place === undefined ? '' : at(place.branch, place.place)
    return new Problem(code, redactParams(app.access.of(request), code, params), pointer === '' ? {} : { pointer })
  })

  app.decorate('write', async <Result>(
    request: FastifyRequest, reply: Reply, write: WriteRequest, toResponse: (outcome: SuccessfulOutcome) => Result
  ) => {
    if (write.allowsReaders === true) throw new Error('only a dry run can allow readers')
    const draft = app.prepareWrite(request, write)
    const origin = {
      requestId: request.id,
      traceparent: request.traceparent ?? undefined,
      onTimed: serverTiming(request, reply),
      refusal: write.refusal,
    }
    const ack = ackOf(request)
    if (draft.repair !== undefined) await addAborts(request, draft)
    if (draft.repair !== undefined && draft.then.some(({ type }) => type === 'tenant-rename')) await rebindGuards(app)
    if (ack !== 'commit') {
      await assertUnguarded(app, draft)
      const receipt = await (ack === 'queue' ? app.queue.add(draft, origin) : app.raft.append(draft, origin))
      reply.code(202)
      reply.header('location', referenceTo(`/receipts/${receipt}`, request.url))
      return { receipt }
    }
    const outcome = await app.raft.propose(draft, origin)
    if (!outcome.ok) throw app.rejectionOf(request, write, outcome)
    return toResponse(outcome)
  })

  app.decorate('canWrite', (request, operations) => {
    const rights = rightsOf(app.access.of(request))
    return operations.every((operation) => rights.canWrite(operation))
  })

  app.decorate('tryWrite', async (request, write) => {
    const draft = app.prepareWrite(request, write)
    await app.raft.readBarrier()
    const refusal = versionRefusal(draft, app.database.clusterVersion)
    if (refusal !== null) throw refusal
    const rights = rightsOf(app.access.of(request))
    const isReader = write.allowsReaders === true && !app.canWrite(request, write.then)
    const deadline = performance.now() + (config.requestTimeoutSeconds + config.writeTimeoutSeconds) * 1000
    await app.schemas.dryRun(draft, {
      isWanted: () => !request.socket.destroyed && performance.now() < deadline,
      reader: isReader ? { owner: request.owner, rights } : undefined,
    })
    // A slow hook must not delay reads.
    if (!isReader && app.database.settings.webhooks.length > 0) request.yieldTurn?.(memoryOf(write))
    if (!isReader) await app.webhooks.dryRun(draft, request.id, write.isProposed === true ? { proposed: true } : {})
    const guards = write.isProposed === true ? null : undefined
    const outcome = await app.responses.resumeTurn(request, () => app.database.tryWrite(draft, guards))
    // The quotas are the last check. A reader may not see them, or the usage of an ancestor.
    const isSkipped = !outcome.ok && outcome.code === 'QUOTA_EXCEEDED' && isReader
    if (!outcome.ok && !isSkipped) throw app.rejectionOf(request, write, outcome)
    return isReader ? { skippedChecks: rights.skippedChecks(write.then) } : {}
  })
}

export default fp(writes, { name: 'writes', fastify: '5.x', dependencies: ['storage', 'raft', 'queue', 'auth', 'trace', 'schemas', 'webhooks', 'fairness'] })

type Headed = Pick<FastifyRequest, 'headers'>

/**
 * Checks that the caller may write to every tenant in the operations, and may read every tenant in the conditions.
 * Checks both branches of a transaction, because the outcome reveals the result of the comparison. Creating, renaming
 * or deleting a tenant requires permission for its parent.
 *
 * @param dryRun accepts the role `read` instead
 * @throws Problem FORBIDDEN, UNAUTHENTICATED
 */
function assertPermissions (
  access: Access, write: Required<Pick<WriteRequest, 'compare' | 'then' | 'else' | 'role'>>, at: NonNullable<WriteRequest['at']>,
  dryRun: DryRunRights | null
): void {
  if (access.seesAll && access.writesAll) return
  const { compare, role } = write
  compare.forEach(({ tenant }, place) => access.assert('read', tenant, at('compare', place)))
  for (const branch of ['then', 'else'] as const) {
    write[branch].forEach((operation, place) => {
      const { type, tenant, name } = operation
      const pointer = at(branch, place)
      if (dryRun?.canWrite(operation) === false) return dryRun.assertReads(operation, pointer)
      if (tenant === undefined || !type.startsWith('tenant-')) access.assert(role, tenant, pointer)
      else access.assertWritesParent(tenant, pointer, role)
      if (name !== undefined) access.assertWritesParent(name, pointer, role)
    })
  }
}

/** Returns a 16-byte hash of the content of a write. A retry has the same fingerprint, even through another route. */
function fingerprintOf (write: WriteDraft): Buffer {
  // A digest as a buffer would allocate native memory, which takes longer than the hash.
  return Buffer.from(hash('sha256', encodeDraft(write), 'binary').slice(0, 16), 'latin1')
}

function ackOf ({ query }: FastifyRequest): Ack {
  return (query as { ack?: Ack }).ack ?? 'commit'
}

function idempotencyKeyOf ({ headers }: Headed, member: string | undefined, bytesMax: number): string | null {
  const key = member ?? headers['idempotency-key']
  if (key === undefined) return null
  if (typeof key !== 'string' || !/^[\x21-\x7e]+$/.test(key) || key.length > bytesMax) {
    throw new Problem('INVALID_FIELD', {
      field: member === undefined ? 'idempotency-key' : '/idempotencyKey',
      reason: `must have 1 to ${bytesMax} visible ASCII characters without spaces (CHANGEWELL_IDEMPOTENCY_KEY_BYTES_MAX)`,
    })
  }
  return key
}

/** Node.js decodes headers as Latin-1, but clients such as curl send UTF-8. */
function textOf ({ headers }: Headed, name: string): string | null {
  const header = headers[name]
  if (typeof header !== 'string') return null
  const bytes = Buffer.from(header, 'latin1')
  const text = isUtf8(bytes) ? bytes.toString() : header
  checkFault(validateMessage(text), name)
  return text
}

const emergencyHeader = 'changewell-emergency'

function emergencyOf (request: Headed): string | null {
  const reason = textOf(request, emergencyHeader)
  const { reasonCharacters } = guardLimits
  if (reason === null || (reason.trim() !== '' && [...reason].length <= reasonCharacters)) return reason
  throw invalidField(emergencyHeader, `must be a reason of 1 to ${reasonCharacters} characters`)
}

interface NameLimits {
  keyBytesMax: number
  tagsMax: number
  tagBytesMax: number
}

/** The place of an operation or comparison in a write. */
interface Place {
  branch: Branch
  number: number
  at: NonNullable<WriteRequest['at']>
  fields: NonNullable<WriteRequest['fields']>
}

/** Returns the field for errors: a JSON pointer into the body, or the name of a path parameter. */
function fieldOf ({ branch, number, at, fields }: Place, member: keyof Operation): string {
  return fields[member] ?? `${at(branch, number)}/${member}`
}

function checkOperations (operations: readonly Operation[], branch: Branch, place: Place, limits: NameLimits): void {
  place.branch = branch
  for (place.number = 0; place.number < operations.length; place.number++) {
    checkOperation(operations[place.number]!, place, limits)
  }
}

/**
 * Checks the syntax of all names. Does not check that tenants and collections exist: the state machine does this when
 * it applies the write.
 */
function checkOperation (operation: Operation, place: Place, limits: NameLimits): void {
  const { type, tenant, collection, key, name, tags, message } = operation
  if (collection !== undefined && tenant === undefined) check(place, 'collection', 'requires a tenant')
  if (key !== undefined && collection === undefined) check(place, 'key', 'requires a tenant and a collection')
  if (type === 'delete' && key === undefined) check(place, 'key', 'is required, because a delete applies to one key')
  if (type === 'delete' && operation.data !== undefined) check(place, 'data', 'is not allowed in a delete')
  if (tenant !== undefined) check(place, 'tenant', (type === 'tenant-create' ? validateTenantName : validateReference)(tenant))
  if (collection !== undefined) {
    check(place, 'collection', (type === 'collection-create' ? validateCollectionName : validateReference)(collection))
  }
  if (name !== undefined) check(place, 'name', validateTenantName(name))
  if (key !== undefined) check(place, 'key', keyFault(key, limits.keyBytesMax))
  if (message !== undefined) check(place, 'message', validateMessage(message))
  if (operation.ring && !tenant!.includes('/')) check(place, 'ring', 'requires a parent: name the ring like acme/canary')
  if (operation.keepPrevious && operation.ttlSeconds === undefined) check(place, 'keepPrevious', 'requires ttlSeconds')
  if (operation.ttlSeconds !== undefined || operation.lease !== undefined) checkExpiry(operation, place)
  if (tags === undefined) return
  if (tags.length > limits.tagsMax) check(place, 'tags', `must have at most ${limits.tagsMax} tags (CHANGEWELL_TAGS_MAX)`)
  for (const [at, tag] of tags.entries()) checkTag(tag, limits.tagBytesMax, `${fieldOf(place, 'tags')}/${at}`)
}

function checkExpiry ({ type, key, ttlSeconds, lease }: Operation, place: Place): void {
  const member = lease === undefined ? 'ttlSeconds' : 'lease'
  if (type !== 'put' || key === undefined) check(place, member, 'is allowed only in a put of a key')
  if (ttlSeconds !== undefined && lease !== undefined) {
    check(place, 'lease', 'cannot be combined with ttlSeconds: a key has either its own TTL or a lease')
  }
}

function check (place: Place, member: keyof Operation, reason: string | null): void {
  if (reason !== null) throw invalidField(fieldOf(place, member), reason)
}

function checkCompare ({ tenant, collection, key }: Compare, place: Place, limits: NameLimits): void {
  checkFault(validateReference(tenant), fieldOf(place, 'tenant'))
  checkFault(validateReference(collection), fieldOf(place, 'collection'))
  checkKey(key, limits.keyBytesMax, fieldOf(place, 'key'))
}
