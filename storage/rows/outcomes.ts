import { Buffer } from 'node:buffer'
import { BinaryReader, BinaryWriter, readU64, writeU64 } from '../../lib/binary.ts'
import type { ProblemCode, Problems } from '../../model/problem.ts'
import { receiptIdBytes } from '../../model/receipt.ts'
import type { Outcome } from '../../model/types.ts'
import type { Range, Row, RowOperations, Store } from './store.ts'
import { chunkIndexOf, chunkKey, chunkRange } from './keys.ts'
import { packOutcome, unpackOutcome, type PackedOutcome } from './packed-outcome.ts'

/** The outcome of a write, as reported for its receipt. `revision` is the database revision after the write. */
export type StoredOutcome =
  { state: 'committed', revision: number } |
  { state: 'rejected', code: ProblemCode, params: Problems[ProblemCode] }

const [refused, committed] = [0, 1]

/**
 * Finds the outcome with this receipt id in a sequence of outcomes that starts at offset `at`. Returns null if no
 * outcome has this id.
 */
export function findStoredOutcome (bytes: Buffer, at: number, id: Buffer): StoredOutcome | null {
  // Fast path: most chunks do not contain the id.
  if (bytes.indexOf(id, at) === -1) return null
  const from = new BinaryReader(bytes, at)
  while (!from.done) {
    const found = from.raw(receiptIdBytes).equals(id)
    const outcome = readStoredOutcome(from)
    if (found) return outcome
  }
  return null
}

function readStoredOutcome (from: BinaryReader): StoredOutcome {
  if (from.u8() === committed) return { state: 'committed', revision: from.u64() }
  return { state: 'rejected', ...JSON.parse(from.bytes().toString()) as Pick<StoredOutcome & { state: 'rejected' }, 'code' | 'params'> }
}

export function toStoredOutcome (outcome: Outcome): StoredOutcome {
  if (outcome.ok) return { state: 'committed', revision: outcome.revision }
  return { state: 'rejected', code: outcome.code, params: outcome.params }
}

/** The value stored for an idempotency key. */
export interface StoredRequest {
  fingerprint: Buffer
  /** The idempotency key expires when `Position.retentionTime` reaches this time (milliseconds since 1970). */
  expiresAt: number
  outcome: Outcome
}

const shortRequestBytes = 45

/** A request with its outcome as it is stored. */
export type PackedRequest = Omit<StoredRequest, 'outcome'> & { outcome: PackedOutcome }

export function encodeRequest ({ fingerprint, expiresAt, outcome }: StoredRequest): Buffer {
  return encodePackedRequest({ fingerprint, expiresAt, outcome: packOutcome(outcome) })
}

/** Most outcomes report one successful change. They have a binary form, which follows an empty JSON text. */
export function encodePackedRequest ({ fingerprint, expiresAt, outcome }: PackedRequest): Buffer {
  if (outcome.ok && outcome.branch === 'then' && outcome.written.length === 1) {
    const { revision, timestamp, created, id } = outcome.written[0]!
    if (revision === outcome.revision && id === undefined) {
      const row = Buffer.allocUnsafe(shortRequestBytes)
      new BinaryWriter(row).u64(expiresAt).raw(fingerprint).u32(0).u64(revision).u64(timestamp).u8(Number(created))
      return row
    }
  }
  const out = new BinaryWriter().u64(expiresAt).raw(fingerprint)
  const text = JSON.stringify(outcome)
  return out.u32(Buffer.byteLength(text)).rawText(text).finish()
}

export function decodeRequest (row: Buffer): StoredRequest {
  const { expiresAt, fingerprint, outcome } = decodePackedRequest(row)
  return { expiresAt, fingerprint, outcome: unpackOutcome(outcome) }
}

export function decodePackedRequest (row: Buffer): PackedRequest {
  const from = new BinaryReader(row)
  const expiresAt = from.u64()
  const fingerprint = from.raw(16)
  const text = from.bytes().toString()
  if (text !== '') return { expiresAt, fingerprint, outcome: JSON.parse(text) as PackedOutcome }
  const revision = from.u64()
  const written = [{ revision, timestamp: from.u64(), created: from.u8() === 1 }]
  return { expiresAt, fingerprint, outcome: { ok: true, branch: 'then', written, revision } }
}

/** The outcome of a write, to be stored for its receipt. */
export interface StoredReceipt {
  id: Buffer
  /** The outcome is kept until the database time is after `keptUntil` (milliseconds since 1970). */
  keptUntil: number
  outcome: Outcome
  /** Raft log index of the write. */
  index: number
  /** Database time of the write. */
  timestamp: number
}

/**
 * A chunk is full when its outcomes have this size. Outcomes of writes with receipts are stored in chunks, because a
 * row per outcome would be too expensive for data that is rarely read.
 */
const chunkBytes = 2048

/** Header of a chunk: the database time at its first outcome, and the latest `keptUntil` of its outcomes. */
export const chunkHeadBytes = 16

/**
 * The newest chunk, and full chunks that are not stored yet. The key of a chunk is the log index of its first outcome.
 * The outcomes of one log entry always share a chunk. The rows therefore depend only on the log, and not on how
 * entries were batched.
 */
export class OutcomeChunks {
  /** Log index of the first outcome in the newest chunk. 0 if there is no chunk. */
  #first = 0
  /** Log index of the last outcome. */
  #last = 0
  #since = 0
  #keptUntil = 0
  #outcomes = Buffer.allocUnsafe(2 * chunkBytes)
  #length = 0
  #isStored = true
  #full: Row[] = []

  /** @param newest the newest stored chunk */
  constructor (newest: Row | null) {
    if (newest === null) return
    this.#first = this.#last = chunkIndexOf(newest.key)
    this.#since = readU64(newest.value, 0)
    this.#keptUntil = readU64(newest.value, 8)
    this.#append(newest.value.subarray(chunkHeadBytes))
  }

  /** Log index of the first outcome in the newest chunk. 0 if there is no chunk. Earlier chunks no longer change. */
  get newest (): number {
    return this.#first
  }

  add ({ id, keptUntil, outcome, index, timestamp }: StoredReceipt): void {
    if (this.#first === 0 || (this.#length >= chunkBytes && index !== this.#last)) {
      if (!this.#isStored) this.#full.push({ key: chunkKey(this.#first), value: this.#row() })
      this.#first = index
      this.#since = timestamp
      this.#keptUntil = keptUntil
      this.#length = 0
    } else if (keptUntil > this.#keptUntil) this.#keptUntil = keptUntil
    this.#last = index
    this.#isStored = false
    this.#append(id)
    if (outcome.ok) {
      this.#reserve(9)
      this.#outcomes[this.#length] = committed
      this.#length = writeU64(this.#outcomes, outcome.revision, this.#length + 1)
    } else {
      const { code, params } = outcome
      this.#append(new BinaryWriter().u8(refused).bytes(Buffer.from(JSON.stringify({ code, params }))).finish())
    }
  }

  /** Adds all new and changed chunks. */
  store (operations: RowOperations): void {
    for (const { key, value } of this.#full) operations.put('requests', key, value)
    this.#full = []
    if (this.#isStored) return
    operations.put('requests', chunkKey(this.#first), this.#row())
    this.#isStored = true
  }

  #append (bytes: Buffer): void {
    this.#reserve(bytes.length)
    this.#outcomes.set(bytes, this.#length)
    this.#length += bytes.length
  }

  #reserve (bytes: number): void {
    if (this.#length + bytes <= this.#outcomes.length) return
    const larger = Buffer.allocUnsafe(2 * (this.#length + bytes))
    this.#outcomes.copy(larger, 0, 0, this.#length)
    this.#outcomes = larger
  }

  #row (): Buffer {
    const row = Buffer.allocUnsafe(chunkHeadBytes + this.#length)
    writeU64(row, this.#since, 0)
    writeU64(row, this.#keptUntil, 8)
    this.#outcomes.copy(row, chunkHeadBytes, 0, this.#length)
    return row
  }
}

/** All chunks that start at or before a log index. */
export function chunksUntil (index: number): Range {
  return chunkRange(0, index + 1)
}

/** All chunks that start at or after a log index. */
export function chunksFrom (index: number): Range {
  return chunkRange(index, Number.MAX_SAFE_INTEGER)
}

/**
 * All chunks that no longer change.
 *
 * @param newest see `OutcomeChunks.newest`
 */
export function closedChunks (newest: number): Range {
  return chunkRange(0, newest)
}

/** Returns the oldest chunks whose outcomes have all expired, or null if there are none. */
export function expiredChunks (chunks: readonly Row[], timestamp: number): Range | null {
  const firstKept = chunks.findIndex(({ value }) => readU64(value, 8) >= timestamp)
  const expired = firstKept === -1 ? chunks : chunks.slice(0, firstKept)
  if (expired.length === 0) return null
  return { start: expired[0]!.key, end: Buffer.concat([expired.at(-1)!.key, Buffer.of(0)]) }
}

/** Converts the chunks of formats 1 and 2, whose keys were the log index divided by 32. */
export async function upgradeChunks (store: Store, operations: RowOperations): Promise<void> {
  operations.deleteRange('requests', chunksFrom(0))
  for await (const { key, value } of store.scan('requests', chunksFrom(0))) {
    operations.put('requests', chunkKey(Math.max(1, chunkIndexOf(key) * 32)), value)
  }
}

/** The same write can succeed later, when there is room, its token has a new lifetime, or a freeze has ended. */
const temporaryCodes: readonly ProblemCode[] = [
  'SHARE_EXCEEDED', 'QUOTA_EXCEEDED', 'LEASE_LIMIT_REACHED', 'CREDENTIAL_EXPIRED', 'PROPOSAL_LIMIT_REACHED',
  'STAGES_REQUIRED', 'TENANT_FROZEN', 'MARK_LIMIT_REACHED',
]

/** An idempotency key does not store such an outcome. A change of this rule needs a new cluster version. */
export function isTemporaryRejection (outcome: Outcome | StoredOutcome): boolean {
  return 'code' in outcome && temporaryCodes.includes(outcome.code)
}
