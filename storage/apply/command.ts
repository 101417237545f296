import { Problem } from '../../model/problem.ts'
import { receiptRequestKey } from '../../model/receipt.ts'
import type {
  Outcome, CommandDraft, Receipt, RejectCommand, SingleCommand, WriteCommand, WritePart, WriteDraft,
} from '../../model/types.ts'
import type { Catalog } from '../rows/catalog.ts'
import { requestOf, type CachedKey } from '../engine/row-cache.ts'
import { expiryKey, requestKey } from '../rows/keys.ts'
import { advanceClocks } from '../rows/meta.ts'
import { decodeRequest, encodeRequest, isTemporaryRejection, type StoredRequest } from '../rows/outcomes.ts'
import type { Cluster } from './cluster.ts'
import { executeExpiry, neededKeys } from './expiry.ts'
import { keepGuardsOfDeleted, returnGuardsToRestored } from './guard-names.ts'
import { passMarksOn, replaceMark } from './marks.ts'
import { abortOverlapping, executeStep } from './proposal-step.ts'
import { forget, trim, trimTenants } from './retention.ts'
import { MissingRows, type Workspace } from './workspace.ts'
import { executeWrite, neededValues, type WriteResult } from './write.ts'

const noFingerprint = Buffer.alloc(16)
const emptyValue = Buffer.alloc(0)

/**
 * Executes a command. If the command needs rows that are not loaded, it has no effects, and this function returns the
 * missing rows. The caller loads the rows and executes the command again.
 *
 * @param isDryRun discards the effects of the command
 */
export function tryExecute (
  workspace: Workspace, cluster: Cluster, command: SingleCommand, isDryRun = false
): Outcome | MissingRows {
  try {
    const outcome = execute(workspace, cluster, command)
    if (isDryRun) workspace.rollback()
    else workspace.commit()
    return outcome
  } catch (error) {
    // The command may have created collections. Load the rows of all their keys at once.
    if (error instanceof MissingRows) (error.missing.cached ??= []).push(...neededRows(workspace.catalog, command))
    workspace.rollback()
    if (!(error instanceof MissingRows)) throw error
    if (command.kind === 'expiry' || command.kind === 'lease-revoke') error.missing.cached = neededKeys(workspace.leases, command)
    return error
  }
}

function execute (workspace: Workspace, cluster: Cluster, command: SingleCommand): Outcome {
  advanceClocks(workspace.position, command.timestamp)
  switch (command.kind) {
    case 'write':
      if (command.expiryClock !== undefined) {
        workspace.position.expiryClock = Math.max(workspace.position.expiryClock, command.expiryClock)
      }
      return executeWithReceipt(workspace, command)
    case 'expiry':
    case 'lease-grant':
    case 'lease-revoke':
      return toOutcome(workspace, () => ({ branch: 'then', written: executeExpiry(workspace, cluster.access, command) }))
    case 'reject': return executeRejection(workspace, command)
    case 'forget': forget(workspace); break
    case 'trim': trim(workspace, command.firstRevision); break
    case 'trim-tenants': trimTenants(workspace, command.revisions); break
    default: return toOutcome(workspace, () => {
      cluster.execute(workspace, command)
      return { branch: 'then', written: [] }
    })
  }
  return { ok: true, branch: 'then', written: [], revision: workspace.position.revision }
}

/**
 * Executes a write. If the write has a receipt, also stores the outcome. Rejects the write if the deadline in the
 * receipt has passed.
 *
 * The database time never decreases. If the database time is past the deadline and no outcome is stored, the write was
 * not applied and can no longer be applied. The rejection of a late write is not stored, because an earlier copy of the
 * same write may have been applied.
 */
function executeWithReceipt (workspace: Workspace, command: WriteCommand): Outcome {
  const { receipt } = command
  if (receipt === undefined) return executeWithIdempotencyKey(workspace, command)
  if (receipt.isDeduplicated) {
    return executeOnce(workspace, receipt, () => executeWithIdempotencyKey(workspace, command))
  }
  const expired = expiredOutcome(workspace, receipt)
  if (expired !== null) return expired
  const outcome = executeWithIdempotencyKey(workspace, command)
  workspace.storeOutcome({ id: receipt.id, keptUntil: receipt.keptUntil, outcome })
  return outcome
}

/** Stores the rejection as the outcome of the write, so that a later copy of the write is not applied. */
function executeRejection (workspace: Workspace, { receipt, code, params }: RejectCommand): Outcome {
  return executeOnce(workspace, receipt, () => ({ ok: false, code, params, revision: workspace.position.revision }))
}

/**
 * The first command with this receipt that arrives before the deadline determines the outcome. Later commands with this
 * receipt return the same outcome.
 */
function executeOnce (workspace: Workspace, receipt: Receipt, execute: () => Outcome): Outcome {
  const name = receiptRequestKey(receipt.id)
  const row = workspace.cached(requestOf(name))
  if (row !== null) return decodeRequest(row).outcome
  const expired = expiredOutcome(workspace, receipt)
  if (expired !== null) return expired
  const outcome = execute()
  storeRequest(workspace, name, row, { fingerprint: noFingerprint, expiresAt: receipt.keptUntil, outcome })
  return outcome
}

/** Returns the outcome WRITE_EXPIRED if the deadline of the command has passed, and null otherwise. */
function expiredOutcome ({ position: { timestamp, revision } }: Workspace, { deadline }: Receipt): Outcome | null {
  if (timestamp <= deadline) return null
  return { ok: false, code: 'WRITE_EXPIRED', params: { deadline: new Date(deadline).toISOString() }, revision }
}

/** Returns the stored outcome if the idempotency key is known. Otherwise executes the write and stores its outcome. */
function executeWithIdempotencyKey (workspace: Workspace, command: WriteCommand): Outcome {
  const { idempotency, parts } = command
  if (parts !== undefined) return executeParts(workspace, command, parts)
  if (idempotency === undefined) return outcomeOfWrite(workspace, command)
  const row = workspace.cached(requestOf(idempotency.key))
  const known = row === null ? null : decodeRequest(row)
  if (known !== null && known.expiresAt > workspace.position.retentionTime) {
    if (known.fingerprint.equals(idempotency.fingerprint)) return known.outcome
    return {
      ok: false, code: 'IDEMPOTENCY_KEY_REUSED', params: { key: idempotency.key }, revision: workspace.position.revision,
    }
  }
  const outcome = outcomeOfWrite(workspace, command)
  if (workspace.clusterVersion >= 3 && isTemporaryRejection(outcome)) return outcome
  if (known !== null) workspace.delete('requests', expiryKey(known.expiresAt, idempotency.key))
  const { key, fingerprint, expiresAt } = idempotency
  storeRequest(workspace, key, row, { fingerprint, expiresAt, outcome })
  return outcome
}

function outcomeOfWrite (workspace: Workspace, command: WriteCommand): Outcome {
  const { step, repair, mark } = command
  return toOutcome(workspace, () => {
    keepGuardsOfDeleted(workspace, command.then)
    if (mark !== undefined) replaceMark(workspace, command, mark)
    const result = step === undefined ? executeWrite(workspace, command) : executeStep(workspace, command, step)
    passMarksOn(workspace, command, result.branch)
    returnGuardsToRestored(workspace, command[result.branch] ?? [])
    if (repair === undefined || result.branch === 'else') return result
    const { revision } = workspace.position
    abortOverlapping(workspace, command)
    return { ...result, revision }
  })
}

/** Executes the parts of a write in order. A rejected part has no effect on the others. */
function executeParts (workspace: Workspace, command: WriteCommand, parts: WritePart[]): Outcome {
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
    if (command.isBlind !== undefined) write.isBlind = true
    if (part.idempotency !== undefined) write.idempotency = part.idempotency
    if (expectedTenantNames !== undefined) {
      const tenants = new Set([...write.compare, ...write.then].map(({ tenant }) => tenant))
      write.expectedTenantNames = expectedTenantNames.filter(({ id }) => tenants.has(id))
    }
    outcomes.push(executeWithIdempotencyKey(workspace, write))
  }
  return { ok: true, branch: 'then', written: [], revision: workspace.position.revision, parts: outcomes }
}

/**
 * @param before the current row
 * @param request its `expiresAt` uses the leader's clock. The stored `expiresAt` uses the clock of the idempotency keys
 * (`Position.retentionTime`).
 */
function storeRequest (workspace: Workspace, name: string, before: Buffer | null, request: StoredRequest): void {
  const { timestamp, retentionTime } = workspace.position
  const { fingerprint, outcome } = request
  const expiresAt = retentionTime + request.expiresAt - timestamp
  workspace.putCached(requestOf(name), before, requestKey(name), encodeRequest({ fingerprint, expiresAt, outcome }))
  workspace.put('requests', expiryKey(expiresAt, name), emptyValue)
}

/** Executes a command and converts a thrown problem to an outcome. A rejected command has no effects. */
function toOutcome (workspace: Workspace, execute: () => WriteResult & { revision?: number }): Outcome {
  const start = workspace.savepoint()
  try {
    const { branch, written, revision = workspace.position.revision } = execute()
    return { ok: true, branch, written, revision }
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    workspace.rollbackTo(start)
    const at = error.at === undefined ? {} : { at: error.at }
    return { ok: false, code: error.code, params: error.params, revision: workspace.position.revision, ...at }
  }
}

/** Returns the cached rows that a command probably reads. All other rows are loaded while the command runs. */
export function neededRows (catalog: Catalog, command: CommandDraft): CachedKey[] {
  if (command.kind === 'reject') return [requestOf(receiptRequestKey(command.receipt.id))]
  return command.kind === 'write' ? neededValues(catalog, command).concat(neededRequests(command)) : []
}

/** Returns the rows in which a write looks for an earlier outcome. */
export function neededRequests (command: WriteDraft): CachedKey[] {
  const rows: CachedKey[] = []
  const { receipt } = command
  for (const { idempotency } of command.parts ?? [command]) {
    if (idempotency !== undefined) rows.push(requestOf(idempotency.key))
  }
  if (receipt?.isDeduplicated === true) rows.push(requestOf(receiptRequestKey(receipt.id)))
  return rows
}
