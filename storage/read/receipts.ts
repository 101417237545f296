import type { ReadableDatabase } from './readable-database.ts'
import { firstRow } from '../rows/store.ts'
import {
  chunkHeadBytes, chunksFrom, chunksUntil, decodeRequest, findStoredOutcome, isTemporaryRejection, type StoredOutcome,
  type StoredRequest, toStoredOutcome,
} from '../rows/outcomes.ts'
import { readU64 } from '../../lib/binary.ts'
import { chunkIndexOf, requestKey } from '../rows/keys.ts'
import { Problem, type Problems } from '../../model/problem.ts'
import { receiptRequestKey, type DecodedReceipt } from '../../model/receipt.ts'

/**
 * `expired`: no attempt of the write was applied, but the client can send the write again with the same idempotency
 * key.
 */
export type ReceiptOutcome = StoredOutcome | { state: 'expired', code: 'WRITE_EXPIRED', params: Problems['WRITE_EXPIRED'] }

/** The queue rejects a write with these codes before the database looks up its idempotency key. */
const endedTokenCodes: readonly string[] = ['UNAUTHENTICATED', 'FORBIDDEN']

/**
 * Returns the outcome of a write. Attempts with the same idempotency key have different receipts but one outcome.
 * `expired` is not final. Returns null if this node does not know the outcome yet.
 *
 * @throws Problem RECEIPT_GONE if the outcome is no longer stored
 */
export async function readSharedOutcome (
  database: Pick<ReadableDatabase, 'store' | 'timestamp' | 'retentionTimeAt'>, receipt: DecodedReceipt
): Promise<ReceiptOutcome | null> {
  const attempt = await readReceipt(database, receipt)
  const { idempotency, deadline } = receipt
  const isExpired = attempt?.state === 'rejected' && attempt.code === 'WRITE_EXPIRED'
  if (idempotency === undefined) return attempt
  if (attempt?.state === 'rejected' && (isTemporaryRejection(attempt) || endedTokenCodes.includes(attempt.code))) {
    // The idempotency key does not store this outcome, so another copy of the write can have been applied.
    const other = await findSharedRequest(database, idempotency)
    return other === null ? attempt : toStoredOutcome(other.outcome)
  }
  if (attempt !== null && !isExpired) return attempt
  // Idempotency keys expire when `retentionTime` reaches `expiresAt`. This clock is `lagMs` behind the database time.
  // This lag can grow but never shrinks, so a key is kept at least until the database time `expiresAt + lagMs`.
  const lagMs = database.timestamp - database.retentionTimeAt(database.timestamp)
  const shared = await findSharedRequest(database, idempotency)
  // The shared outcome applies to this attempt only if the idempotency key is kept until after the deadline of the
  // attempt. Otherwise, the attempt can still be applied as a new write.
  if (shared !== null && (isExpired || shared.expiresAt + lagMs > deadline)) return toStoredOutcome(shared.outcome)
  return isExpired ? { state: 'expired', code: 'WRITE_EXPIRED', params: attempt.params as Problems['WRITE_EXPIRED'] } : null
}

/** Returns the stored request with this idempotency key. Returns null if the key belongs to a different write. */
async function findSharedRequest (
  { store }: Pick<ReadableDatabase, 'store'>, { key, fingerprint }: NonNullable<DecodedReceipt['idempotency']>
): Promise<StoredRequest | null> {
  const row = await store.get('requests', requestKey(key))
  const request = row === null ? null : decodeRequest(row)
  return request?.fingerprint.equals(fingerprint) === true ? request : null
}

/**
 * Returns the final outcome of the attempt with this receipt. Returns null if this node does not know the outcome yet:
 * its database does not contain the attempt, and the database time is not past the deadline.
 *
 * @throws Problem RECEIPT_GONE if the outcome is no longer stored
 */
export async function readReceipt (
  database: Pick<ReadableDatabase, 'store' | 'timestamp'>, receipt: DecodedReceipt
): Promise<StoredOutcome | null> {
  const { deadline, keptUntil } = receipt
  // Read the time before the rows. Otherwise, a write that is applied between the two reads could be reported as
  // expired.
  const isOver = database.timestamp > deadline
  const outcome = receipt.isDeduplicated ? await findRequest(database, receipt) : await findInChunks(database, receipt)
  if (outcome !== null) return outcome
  // Check the time after reading the rows. Otherwise, the rows could be removed between the check and the read.
  if (database.timestamp > keptUntil) throw new Problem('RECEIPT_GONE', { keptUntil: new Date(keptUntil).toISOString() })
  if (!isOver) return null
  return { state: 'rejected', code: 'WRITE_EXPIRED', params: { deadline: new Date(deadline).toISOString() } }
}

async function findRequest ({ store }: Pick<ReadableDatabase, 'store'>, { id, part }: DecodedReceipt): Promise<StoredOutcome | null> {
  const row = await store.get('requests', requestKey(receiptRequestKey(id)))
  if (row === null) return null
  const { outcome } = decodeRequest(row)
  return toStoredOutcome(part !== undefined && outcome.ok ? outcome.parts![part]! : outcome)
}

/**
 * Searches the chunks of outcomes. The first chunk contains the earliest log entry that can hold the write. The last
 * one is the first chunk that began after the deadline.
 */
async function findInChunks (
  { store }: Pick<ReadableDatabase, 'store'>, { id, after, deadline }: DecodedReceipt
): Promise<StoredOutcome | null> {
  const first = await firstRow(store, 'requests', chunksUntil(after + 1), { reverse: true })
  const start = first === null ? after + 1 : chunkIndexOf(first.key)
  for await (const chunks of store.scanChunks('requests', chunksFrom(start))) {
    for (const { value } of chunks) {
      const outcome = findStoredOutcome(value, chunkHeadBytes, id)
      if (outcome !== null) return outcome
      if (readU64(value, 0) > deadline) return null
    }
  }
  return null
}
