import { randomFillSync } from 'node:crypto'
import type { Database } from '../../../storage/database/database.ts'
import { encodeReceipt, receiptIdBytes, type DecodedReceipt } from '../../../model/receipt.ts'
import type { Receipt, WriteDraft } from '../../../model/types.ts'
import type { ClusterClock } from '../cluster-clock.ts'

export interface ReceiptIssuerOptions {
  database: Pick<Database, 'clusterId' | 'applied'>
  clock: Pick<ClusterClock, 'now' | 'timestamp'>
  /** How long an outcome stays available after the deadline of its write. */
  retentionSeconds: number
}

/** A receipt, and the log position when it was issued. The search for the outcome starts at this position. */
export interface IssuedReceipt extends Receipt {
  after: number
}

/** Used instead of the cluster id while the node has not joined a cluster. */
const noCluster = '0000000000000000'

/** Number of random bytes to read at once. One system call for each receipt would be slow. */
const randomBlockBytes = 4096

/** Issues receipts for the writes that this node accepts. Deadlines use an estimate of the leader's clock. */
export class ReceiptIssuer {
  readonly #options: ReceiptIssuerOptions
  #random = Buffer.alloc(0)
  #randomUsed = 0
  /** How far the leader's clock was ahead of this node's clock when the leader last rejected a write as expired. */
  #leaderAheadMs = 0

  constructor (options: ReceiptIssuerOptions) {
    this.#options = options
  }

  /** Estimates the timestamp that the leader would give to a command now. Milliseconds since 1970. */
  get clock (): number {
    const { now, timestamp } = this.#options.clock
    return Math.max(now + this.#leaderAheadMs, timestamp)
  }

  observeLeaderClock (leaderNow: number): void {
    this.#leaderAheadMs = Math.max(0, leaderNow - this.#options.clock.now)
  }

  /**
   * @param timeoutMs time until the deadline. After the deadline, the write can no longer be applied.
   * @param isDeduplicated whether the write may be sent more than once under this receipt
   */
  issue (timeoutMs: number, isDeduplicated = false): IssuedReceipt {
    const { database, retentionSeconds } = this.#options
    const deadline = this.clock + timeoutMs
    const keptUntil = deadline + retentionSeconds * 1000
    return { id: this.#nextId(), deadline, keptUntil, isDeduplicated, after: database.applied.index }
  }

  /** Returns the receipt as text for the client. */
  textOf (receipt: IssuedReceipt, { idempotency }: Pick<WriteDraft, 'idempotency'> = {}): string {
    const decoded: DecodedReceipt = { ...receipt, clusterId: this.#options.database.clusterId ?? noCluster }
    if (idempotency !== undefined) decoded.idempotency = idempotency
    return encodeReceipt(decoded)
  }

  #nextId (): Buffer {
    if (this.#randomUsed + receiptIdBytes > this.#random.length) {
      this.#random = randomFillSync(Buffer.allocUnsafeSlow(randomBlockBytes))
      this.#randomUsed = 0
    }
    this.#randomUsed += receiptIdBytes
    return this.#random.subarray(this.#randomUsed - receiptIdBytes, this.#randomUsed)
  }
}
