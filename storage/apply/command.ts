import { Problem } from '../../model/problem.ts'
import { receiptRequestKey } from '../../model/receipt.ts'
import type {
  Outcome, Proposal, Receipt, RejectCommand, SingleCommand, WriteCommand, WritePart, WriteProposal,
} from '../../model/types.ts'
import type { Catalog } from '../rows/catalog.ts'
import { requestOf, type CachedKey } from '../engine/row-cache.ts'
import { expiryKey, requestKey } from '../rows/keys.ts'
import { advanceClocks } from '../rows/meta.ts'
import { decodeRequest, encodeRequest, isTemporaryRejection, type StoredRequest } from '../rows/outcomes.ts'
import type { Cluster } from './cluster.ts'
import { executeExpiry, neededKeys } from './expiry.ts'
import { executeStep } from './proposal-step.ts'
import { forget, trim, trimTenants } from './retention.ts'
import { MissingRows, type Staging } from './workspace.ts'
import { executeWrite, neededValues } from './write.ts'

const noFingerprint = Buffer.alloc(16)
const emptyValue = Buffer.alloc(0)

/**
 * Executes a command. If the command needs rows that are not loaded, it has no effects, and this function returns the
 * missing rows. The caller loads the rows and executes the command again.
 *
 * @param isDryRun discards the effects of the command
 */
export function tryExecute (
  staging: Staging, cluster: Cluster, command: SingleCommand, isDryRun = false
): Outcome | MissingRows {
  try {
    const outcome = execute(staging, cluster, command)
    if (isDryRun) staging.rollback()
    else staging.commit()
    return outcome
  } catch (error) {
    // The command may have created collections. Load the rows of all their keys at once.
    if (error instanceof MissingRows) (error.missing.cached ??= []).push(...neededRows(staging.catalog, command))
    staging.rollback()
    if (!(error instanceof MissingRows)) throw error
    if (command.kind === 'expiry' || command.kind === 'lease-revoke') error.missing.cached = neededKeys(staging.leases, command)
    return error
  }
}

function execute (staging: Staging, cluster: Cluster, command: SingleCommand): Outcome {
  advanceClocks(staging.position, command.timestamp)
  switch (command.kind) {
    case 'write':
      if (command.expiryClock !== undefined) {
        staging.position.expiryClock = Math.max(staging.position.expiryClock, command.expiryClock)
      }
      return executeWithReceipt(staging, command)
    case 'expiry':
    case 'lease-grant':
    case 'lease-revoke':
      return toOutcome(staging, () => ({ branch: 'then', written: executeExpiry(staging, cluster.access, command) }))
    case 'reject': return executeRejection(staging, command)
    case 'forget': forget(staging); break
    case 'trim': trim(staging, command.firstRevision); break
    case 'trim-tenants': trimTenants(staging, command.revisions); break
    default: return toOutcome(staging, () => {
      cluster.execute(staging, command)
      return { branch: 'then', written: [] }
    })
  }
  return { ok: true, branch: 'then', written: [], revision: staging.position.revision }
}

/**
 * Executes a write. If the write has a receipt, also stores the outcome. Rejects the write if the deadline in the
 * receipt has passed.
 *
 * The database time never decreases. If the database time is past the deadline and no outcome is stored, the write was
 * not applied and can no longer be applied. The rejection of a late write is not stored, because an earlier copy of the
 * same write may have been applied.
 */
function executeWithReceipt (staging: Staging, command: WriteCommand): Outcome {
  const { receipt } = command
  if (receipt === undefined) return executeWithIdempotencyKey(staging, command)
  if (receipt.isDeduplicated) return executeOnce(staging, receipt, () => executeWithIdempotencyKey(staging, command))
  const expired = expiredOutcome(staging, receipt)
  if (expired !== null) return expired
  const outcome = executeWithIdempotencyKey(staging, command)
  staging.storeOutcome({ id: receipt.id, keptUntil: receipt.keptUntil, outcome })
  return outcome
}

/** Stores the rejection as the outcome of the write, so that a later copy of the write is not applied. */
function executeRejection (staging: Staging, { receipt, code, params }: RejectCommand): Outcome {
  return executeOnce(staging, receipt, () => ({ ok: false, code, params, revision: staging.position.revision }))
}

/**
 * The first command with this receipt that arrives before the deadline determines the outcome. Later commands with this
 * receipt return the same outcome.
 */
function executeOnce (staging: Staging, receipt: Receipt, execute: () => Outcome): Outcome {
  const name = receiptRequestKey(receipt.id)
  const row = staging.cached(requestOf(name))
  if (row !== null) return decodeRequest(row).outcome
  const expired = expiredOutcome(staging, receipt)
  if (expired !== null) return expired
  const outcome = execute()
  storeRequest(staging, name, row, { fingerprint: noFingerprint, expiresAt: receipt.keptUntil, outcome })
  return outcome
}

/** Returns the outcome WRITE_EXPIRED if the deadline of the command has passed, and null otherwise. */
function expiredOutcome ({ position: { timestamp, revision } }: Staging, { deadline }: Receipt): Outcome | null {
  if (timestamp <= deadline) return null
  return { ok: false, code: 'WRITE_EXPIRED', params: { deadline: new Date(deadline).toISOString() }, revision }
}

/** Returns the stored outcome if the idempotency key is known. Otherwise executes the write and stores its outcome. */
function executeWithIdempotencyKey (staging: Staging, command: WriteCommand): Outcome {
  const { idempotency, parts } = command
  if (parts !== undefined) return executeParts(staging, command, parts)
  if (idempotency === undefined) return outcomeOfWrite(staging, command)
  const row = staging.cached(requestOf(idempotency.key))
  const known = row === null ? null : decodeRequest(row)
  if (known !== null && known.expiresAt > staging.position.retentionTime) {
    if (known.fingerprint.equals(idempotency.fingerprint)) return known.outcome
    return {
      ok: false, code: 'IDEMPOTENCY_KEY_REUSED', params: { key: idempotency.key }, revision: staging.position.revision,
    }
  }
  const outcome = outcomeOfWrite(staging, command)
  if (staging.clusterVersion >= 3 && isTemporaryRejection(outcome)) return outcome
  if (known !== null) staging.delete('requests', expiryKey(known.expiresAt, idempotency.key))
  const { key, fingerprint, expiresAt } = idempotency
  storeRequest(staging, key, row, { fingerprint, expiresAt, outcome })
  return outcome
}

function outcomeOfWrite (staging: Staging, command: WriteCommand): Outcome {
  const { step } = command
  return toOutcome(staging, () => (
    step === undefined ? executeWrite(staging, command) : executeStep(staging, command, step)))
}

/** Executes the parts of a write in order. A rejected part has no effect on the others. */
function executeParts (staging: Staging, command: WriteCommand, parts: WritePart[]): Outcome {
  const { kind, timestamp, compare, then, expectedTenantNames, author } = command
  const outcomes: Outcome[] = []
  let [compared, changed] = [0, 0]
  for (const part of parts) {
    const write: WriteCommand = {
      kind,
      timestamp,
      compare: compare.slice(compared, compared += part.compare),
      then: then.slice(changed, changed += part.then),
    }
    if (author !== undefined) write.author = author
    if (command.attribution !== undefined) write.attribution = command.attribution
    if (part.idempotency !== undefined) write.idempotency = part.idempotency
    if (expectedTenantNames !== undefined) {
      const tenants = new Set([...write.compare, ...write.then].map(({ tenant }) => tenant))
      write.expectedTenantNames = expectedTenantNames.filter(({ id }) => tenants.has(id))
    }
    outcomes.push(executeWithIdempotencyKey(staging, write))
  }
  return { ok: true, branch: 'then', written: [], revision: staging.position.revision, parts: outcomes }
}

/**
 * @param before the current row
 * @param request its `expiresAt` uses the leader's clock. The stored `expiresAt` uses the clock of the idempotency keys
 * (`Position.retentionTime`).
 */
function storeRequest (staging: Staging, name: string, before: Buffer | null, request: StoredRequest): void {
  const { timestamp, retentionTime } = staging.position
  const { fingerprint, outcome } = request
  const expiresAt = retentionTime + request.expiresAt - timestamp
  staging.putCached(requestOf(name), before, requestKey(name), encodeRequest({ fingerprint, expiresAt, outcome }))
  staging.put('requests', expiryKey(expiresAt, name), emptyValue)
}

/** Executes a command and converts a thrown problem to an outcome. A rejected command has no effects. */
function toOutcome (staging: Staging, execute: () => Pick<Outcome & { ok: true }, 'branch' | 'written'>): Outcome {
  const start = staging.savepoint()
  try {
    const { branch, written } = execute()
    return { ok: true, branch, written, revision: staging.position.revision }
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    staging.rollbackTo(start)
    const at = error.at === undefined ? {} : { at: error.at }
    return { ok: false, code: error.code, params: error.params, revision: staging.position.revision, ...at }
  }
}

/** Returns the cached rows that a command probably reads. All other rows are loaded while the command runs. */
export function neededRows (catalog: Catalog, command: Proposal): CachedKey[] {
  if (command.kind === 'reject') return [requestOf(receiptRequestKey(command.receipt.id))]
  return command.kind === 'write' ? neededValues(catalog, command).concat(neededRequests(command)) : []
}

/** Returns the rows in which a write looks for an earlier outcome. */
export function neededRequests (command: WriteProposal): CachedKey[] {
  const rows: CachedKey[] = []
  const { receipt } = command
  for (const { idempotency } of command.parts ?? [command]) {
    if (idempotency !== undefined) rows.push(requestOf(idempotency.key))
  }
  if (receipt?.isDeduplicated === true) rows.push(requestOf(receiptRequestKey(receipt.id)))
  return rows
}
