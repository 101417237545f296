import { performance } from 'node:perf_hooks'
import { Problem } from '../../../model/problem.ts'
import type { Operation, Outcome, CommandDraft, WriteDraft } from '../../../model/types.ts'
import { heapBytes } from '../../fairness/heap.ts'
import { FairLimit } from '../../fairness/fair-limit.ts'
import type { Origin } from './consensus.ts'
import type { WaitFor } from '../runtime/request-result.ts'
import type { IssuedReceipt } from './receipts.ts'
import { WriteTimer } from '../runtime/write-timer.ts'

export interface PendingRequestsOptions {
  writesMax: number
  ownerOf: (write: WriteDraft) => string
  receiptText: (receipt: IssuedReceipt, write: WriteDraft) => string
  /** Called just before the caller gets the result. Not called if the write queue will send the write again. */
  onSettled: (pending: PendingRequest) => void
}

export interface NewRequest {
  draft: CommandDraft
  origin: Origin | undefined
  waitFor: WaitFor
  /** Null if the caller provided a receipt, or if the command has no receipt. */
  receipt: IssuedReceipt | null
  timeoutMs: number
  /** When to stop waiting for a leader, as a value of `performance.now()`. */
  leaderDeadline: number
}

/** A request whose caller waits for the result. */
export interface PendingRequest extends NewRequest {
  /** Resolves to null if the caller waits only for `appended`. */
  readonly outcome: Promise<Outcome | null>
  /** A value of `performance.now()`. */
  readonly deadline: number
  /**
   * Number of attempts to forward the request. A response to an earlier attempt counts only if it contains the
   * outcome.
   */
  attempts: number
  /** True if an attempt ended without a response, so the command may already be in the Raft log. */
  isUncertain: boolean
  /** True if the write got a new receipt after the first receipt expired on the leader's clock. */
  isReceiptRenewed: boolean
  /** The node that received the last attempt. Null if this node has not found a leader. */
  leader: string | null
  /** Index in the list of pending requests, or -1 after the caller has received the result. */
  place: number
  readonly owner: string
  /** Number of changes, conditions and tags that count towards their limit. */
  readonly rows: number
  readonly timer: WriteTimer
  readonly resolve: (outcome: Outcome | null) => void
  readonly reject: (error: Error) => void
}

const sweepIntervalMs = 100

/** One change, condition or tag can be pending for each this many bytes of the heap. */
const heapBytesPerRow = 2048
const rowsMin = 200_000

/**
 * The requests whose callers wait for a result. One interval timer checks all timeouts, because a separate timer for
 * each write would be slow.
 */
export class PendingRequests {
  /**
   * Not a `Set`: V8 often replaces the table of a set whose members change quickly. The old tables would keep each
   * finished write in memory until the next full garbage collection.
   */
  readonly #all: PendingRequest[] = []
  readonly #options: PendingRequestsOptions
  readonly #writes: FairLimit
  readonly #rows = new FairLimit(Math.max(rowsMin, Math.floor(heapBytes() / heapBytesPerRow)))
  readonly #sweep: NodeJS.Timeout

  constructor (options: PendingRequestsOptions) {
    this.#options = options
    this.#writes = new FairLimit(options.writesMax)
    this.#sweep = setInterval(() => this.#expire(), sweepIntervalMs)
    this.#sweep.unref()
  }

  get size (): number {
    return this.#all.length
  }

  /** @throws Problem TOO_MANY_WRITES */
  add ({ draft, origin, waitFor, receipt, timeoutMs, leaderDeadline }: NewRequest): PendingRequest {
    // The limit applies only to client writes, so that cluster commands still work when clients reach the limit.
    const isWrite = draft.kind === 'write'
    const owner = isWrite ? this.#options.ownerOf(draft) : ''
    const rows = isWrite ? this.#rowsOf(draft) : 0
    if (isWrite) this.#admit(owner, rows)
    let resolve!: PendingRequest['resolve']
    let reject!: PendingRequest['reject']
    const outcome = new Promise<Outcome | null>((_resolve, _reject) => { resolve = _resolve; reject = _reject })
    const pending: PendingRequest = {
      draft,
      origin,
      waitFor,
      receipt,
      timeoutMs,
      leaderDeadline,
      outcome,
      deadline: performance.now() + timeoutMs,
      place: this.#all.length,
      attempts: 0,
      isUncertain: false,
      isReceiptRenewed: false,
      leader: null,
      owner,
      rows,
      timer: new WriteTimer(origin?.queuedAt),
      resolve,
      reject,
    }
    this.#all.push(pending)
    return pending
  }

  has (pending: PendingRequest): boolean {
    return pending.place !== -1
  }

  resolve (pending: PendingRequest, outcome: Outcome | null): void {
    if (!this.#remove(pending)) return
    this.#options.onSettled(pending)
    pending.resolve(outcome)
  }

  reject (pending: PendingRequest, error: Error): void {
    if (!this.#remove(pending)) return
    if (pending.origin?.queuedAt === undefined) this.#options.onSettled(pending)
    pending.reject(error)
  }

  /** Rejects with OUTCOME_UNKNOWN and the receipt: the command may already be in a log. */
  rejectUnknown (pending: PendingRequest, reason: string, options?: ErrorOptions): void {
    this.reject(pending, new Problem('OUTCOME_UNKNOWN', { reason, ...this.#receiptOf(pending) }, options))
  }

  rejectAllUnknown (reason: string, options?: ErrorOptions): void {
    for (const pending of [...this.#all]) this.rejectUnknown(pending, reason, options)
  }

  close (): void {
    clearInterval(this.#sweep)
  }

  #admit (owner: string, rows: number): void {
    const fits = this.#writes.hasRoom(owner) && this.#rows.hasRoom(owner, rows)
    if (!fits) throw new Problem('TOO_MANY_WRITES', { limit: this.#writes.max })
    this.#writes.add(owner)
    this.#rows.add(owner, rows)
  }

  /** Returns false if the request is no longer pending. */
  #remove (pending: PendingRequest): boolean {
    if (!this.has(pending)) return false
    const last = this.#all.pop()!
    if (last !== pending) {
      this.#all[pending.place] = last
      last.place = pending.place
    }
    pending.place = -1
    if (pending.draft.kind === 'write') this.#writes.remove(pending.owner)
    this.#rows.remove(pending.owner, pending.rows)
    return true
  }

  /** A write above the limit is accepted if it is the only one. */
  #rowsOf ({ compare, then, else: otherwise }: WriteDraft): number {
    return Math.min(compare.length + rowsOf(then) + rowsOf(otherwise), this.#rows.max)
  }

  #expire (): void {
    const now = performance.now()
    for (const pending of this.#all.filter(({ deadline }) => deadline <= now)) {
      const timeoutSeconds = pending.timeoutMs / 1000
      this.reject(pending, new Problem('WRITE_TIMEOUT', { timeoutSeconds, ...this.#receiptOf(pending) }))
    }
  }

  #receiptOf ({ receipt, draft }: PendingRequest): { receipt?: string } {
    if (receipt === null || draft.kind !== 'write') return {}
    return { receipt: this.#options.receiptText(receipt, draft) }
  }
}

function rowsOf (operations: readonly Operation[] = []): number {
  let rows = operations.length
  for (const { tags } of operations) rows += tags?.length ?? 0
  return rows
}
