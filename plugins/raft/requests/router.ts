import { performance } from 'node:perf_hooks'
import type { Database } from '../../../storage/database/database.ts'
import { Problem } from '../../../model/problem.ts'
import { versionRefusal } from '../../../model/cluster-version.ts'
import { addReceipt } from '../../../model/command.ts'
import type { Outcome, CommandDraft, WriteDraft } from '../../../model/types.ts'
import { ownerOf } from '../../fairness/owner.ts'
import type { ClusterClock } from '../cluster-clock.ts'
import type { Runtime } from '../runtime/runtime.ts'
import { PeerError, type Transport } from '../transport/index.ts'
import type { Origin } from './consensus.ts'
import { decodeResult, encodeForwarded, methods, type ForwardedRequest, type ForwardedResult } from './forwarding.ts'
import { PendingRequests, type PendingRequest } from './pending-requests.ts'
import type { RequestResult, WaitFor } from '../runtime/request-result.ts'
import type { IssuedReceipt, ReceiptIssuer } from './receipts.ts'
import type { SlowWrites } from './slow-writes.ts'
import { WritePipeline } from './write-pipeline.ts'
import { WriteTimer } from '../runtime/write-timer.ts'

export interface RouterOptions {
  database: Database
  clock: Pick<ClusterClock, 'timestamp'>
  transport: Pick<Transport, 'request'>
  receipts: ReceiptIssuer
  writesPendingMax: number
  writeTimeoutSeconds: number
  /** Timeout for a request that waits for a leader. */
  leaderWaitSeconds: number
  noLeaderReason: () => string
  slowWrites: Pick<SlowWrites, 'limitMs' | 'add'>
}

/**
 * The timeout of a forwarded request is this much longer than the timeout of its request. The client therefore gets
 * the specific error of the request instead of a general timeout.
 */
const forwardGraceMs = 1000

const retryMs = 20

/**
 * Sends each request to the leader, which is this node or a peer. Retries a request that has certainly not reached a
 * log. After a lost response, retries only writes that the state machine deduplicates.
 */
export class Router {
  readonly pipeline = new WritePipeline()
  forwardedRefusal: (draft: CommandDraft) => Problem | null = () => null
  readonly #options: RouterOptions
  readonly #pending: PendingRequests
  #runtime: Runtime | null = null
  /** Requests that wait for a leader. */
  #parked: PendingRequest[] = []
  /** Requests that were forwarded to another node and have no response yet, with the id of that node. */
  readonly #forwarded = new Map<PendingRequest, string>()
  #leader: string | null = null
  #retry: NodeJS.Timeout | null = null
  /** Outcomes from the leader for commands that this node has not applied yet. */
  #notApplied: { index: number, resolve: () => void }[] = []
  #writeRefusal: (() => Problem | null) = () => null
  #closed = false

  constructor (options: RouterOptions) {
    this.#options = options
    this.#pending = new PendingRequests({
      writesMax: options.writesPendingMax,
      ownerOf: ({ author }) => ownerOf(options.database, author),
      receiptText: (receipt, write) => options.receipts.textOf(receipt, write),
      onSettled: (pending) => this.#reportTimes(pending),
    })
  }

  /** @param writeRefusal returns the reason why this node accepts no requests, or null */
  attach (runtime: Runtime, writeRefusal: () => Problem | null): void {
    this.#runtime = runtime
    this.#writeRefusal = writeRefusal
    this.pipeline.setLeader(runtime.isLeader)
    runtime.watch(() => {
      this.pipeline.setLeader(runtime.isLeader)
      this.#resolveApplied()
      this.#retryAtNewLeader(runtime.leader)
      this.#routeParked()
    })
  }

  get pending (): number {
    return this.#pending.size
  }

  /** Returns why this node cannot accept a request, or null. */
  refusalOf (draft: CommandDraft): Problem | null {
    // The leader checks the version too, but it may run a release that cannot decode the command.
    const refusal = this.#writeRefusal() ?? versionRefusal(draft, this.#options.database.clusterVersion)
    const isCurrent = this.#runtime !== null && (this.#runtime.isLeader || this.#runtime.isCaughtUp)
    if (refusal?.code !== 'CLUSTER_VERSION_TOO_LOW' || isCurrent) return refusal
    return new Problem('NOT_READY', { reason: 'it has not caught up, so it does not know the cluster version' })
  }

  /** Resolves when this node has applied the command. */
  propose (draft: CommandDraft, origin?: Origin): Promise<Outcome> {
    try {
      return this.#begin(draft, origin, 'applied').outcome as Promise<Outcome>
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** Resolves to the receipt once the write is in the leader's log. */
  async append (draft: WriteDraft, origin?: Origin): Promise<IssuedReceipt> {
    const pending = this.#begin(draft, origin, 'appended')
    const outcome = await pending.outcome
    if (outcome !== null && !outcome.ok) throw new Problem(outcome.code, outcome.params)
    return pending.receipt!
  }

  /** On the leader, handles a request that another node forwarded. */
  async answer ({ draft, waitFor, origin }: ForwardedRequest): Promise<ForwardedResult> {
    const refusal = this.#writeRefusal()
    if (refusal !== null) return { result: 'refused', problem: refusal }
    const runtime = this.#runtime
    if (runtime === null || !runtime.isLeader || this.#closed) return { result: 'not-leader' }
    const { clock, database } = this.#options
    const problem = versionRefusal(draft, database.clusterVersion) ?? this.forwardedRefusal(draft)
    if (problem !== null) return { result: 'refused', problem }
    const deadline = draft.kind === 'write' ? draft.receipt?.deadline ?? Infinity : Infinity
    // The forwarding node does not report when its caller gives up, so this check uses the deadline of the write.
    const isWanted = (): boolean => !this.#closed && clock.timestamp <= deadline
    const timer = new WriteTimer()
    let result = await new Promise<ForwardedResult>((resolve) => {
      this.pipeline.propose(runtime, { draft, origin, isWanted, waitFor, timer, onResult: resolve })
    })
    timer.enter('forward')
    const now = clock.timestamp
    if (result.result === 'not-leader' && now > deadline) result = { result: 'expired', now }
    result.microseconds = timer.microseconds
    return result
  }

  /** Rejects all pending requests with OUTCOME_UNKNOWN. */
  failAll (reason: string, cause?: Error): void {
    this.#pending.rejectAllUnknown(reason, cause === undefined ? {} : { cause })
    this.#parked = []
    this.#forwarded.clear()
  }

  /**
   * Refuses new requests, and writes that wait for hooks or locks. Resolves when no request is pending, or after the
   * timeout.
   */
  async drain (timeoutMs: number): Promise<void> {
    this.#closed = true
    this.pipeline.close()
    const end = performance.now() + timeoutMs
    while (this.#pending.size > 0 && performance.now() < end) {
      await new Promise((resolve) => { setTimeout(resolve, 5) })
    }
  }

  close (): void {
    this.#closed = true
    if (this.#retry !== null) clearTimeout(this.#retry)
    this.failAll('the node shut down')
    this.#pending.close()
  }

  #begin (draft: CommandDraft, origin: Origin | undefined, waitFor: WaitFor): PendingRequest {
    if (this.#closed) throw draining()
    const refusal = this.refusalOf(draft)
    if (refusal !== null) throw refusal
    const { leaderWaitSeconds } = this.#options
    const needsReceipt = draft.kind === 'write' && draft.receipt === undefined
    const receipt = needsReceipt ? this.#issueReceipt(draft) : null
    const pending = this.#pending.add({
      draft: withReceipt(draft, receipt),
      origin,
      waitFor,
      receipt,
      timeoutMs: this.#timeoutMs(draft),
      leaderDeadline: performance.now() + leaderWaitSeconds * 1000,
    })
    this.#route(pending)
    return pending
  }

  /**
   * For a write with several parts, the state machine uses the receipt to detect duplicates. Such a write can therefore
   * be sent again after a change of the leader. All parts share the cost of one receipt.
   */
  #issueReceipt ({ parts }: WriteDraft): IssuedReceipt {
    const { receipts, writeTimeoutSeconds } = this.#options
    return receipts.issue(writeTimeoutSeconds * 1000, parts !== undefined)
  }

  /** The timeout of a queued write includes the time for its validation hooks, because no client waits for it. */
  #timeoutMs (draft: CommandDraft): number {
    const { database: { settings: { webhooks } }, writeTimeoutSeconds } = this.#options
    const hooksMs = isQueued(draft) ? Math.max(0, ...webhooks.map(({ timeoutMs }) => timeoutMs)) : 0
    return writeTimeoutSeconds * 1000 + hooksMs
  }

  #route (pending: PendingRequest): void {
    const refusal = pending.origin?.refusal?.() ?? null
    if (refusal !== null) return this.#refuse(pending, refusal)
    const runtime = this.#runtime
    const leader = runtime?.leader ?? null
    if (runtime === null || leader === null) return this.#park(pending)
    pending.leader = leader
    if (!runtime.isLeader) return void this.#forward(leader, pending)
    const { draft, origin, waitFor, timer } = pending
    this.pipeline.propose(runtime, {
      draft,
      origin,
      isWanted: () => this.#pending.has(pending) && origin?.refusal?.() == null,
      waitFor,
      timer,
      onResult: (result) => this.#finish(pending, result),
    })
  }

  async #forward (leader: string, pending: PendingRequest): Promise<void> {
    const attempt = ++pending.attempts
    this.#forwarded.set(pending, leader)
    try {
      const timeoutMs = pending.timeoutMs + forwardGraceMs
      const body = encodeForwarded(pending)
      const result = decodeResult(await this.#options.transport.request(leader, methods.propose, body, timeoutMs))
      if (result.result === 'applied') await this.#waitUntilApplied(result.index)
      const isFinal = result.result === 'appended' || (result.result === 'applied' && !isExpired(result.outcome))
      if (attempt !== pending.attempts && !isFinal) return
      if (result.microseconds !== undefined) pending.timer.addLeaderTimes(result.microseconds)
      this.#finish(pending, result)
    } catch (error) {
      if (attempt !== pending.attempts) return
      if (error instanceof PeerError && !error.sent) this.#park(pending)
      else this.#retryUncertain(pending, `the leader did not respond (${(error as Error).message})`)
    } finally {
      if (attempt === pending.attempts) this.#forwarded.delete(pending)
    }
  }

  #finish (pending: PendingRequest, result: RequestResult): void {
    switch (result.result) {
      case 'appended': return this.#pending.resolve(pending, null)
      case 'applied': return this.#resolve(pending, result.outcome)
      case 'refused': return this.#refuse(pending, result.problem)
      case 'not-leader': return this.#park(pending)
      case 'expired': return this.#retryExpired(pending, result.now)
      case 'unknown': return this.#retryUncertain(pending, result.reason)
    }
  }

  /**
   * Sends deduplicated writes to a new leader without waiting for the old one, whose disk or network may have failed.
   */
  #retryAtNewLeader (leader: string | null): void {
    if (leader === null || leader === this.#leader) return
    this.#leader = leader
    for (const [pending, forwardedTo] of this.#forwarded) {
      if (forwardedTo === leader || !isDeduplicated(pending.draft)) continue
      this.#forwarded.delete(pending)
      pending.attempts++
      pending.isUncertain = true
      if (this.#pending.has(pending)) this.#route(pending)
    }
  }

  #resolve (pending: PendingRequest, outcome: Outcome): void {
    if (isExpired(outcome) && pending.isUncertain) this.#rejectUncertain(pending)
    else this.#pending.resolve(pending, outcome)
  }

  #refuse (pending: PendingRequest, problem: Problem): void {
    if (pending.isUncertain) this.#rejectUncertain(pending)
    else this.#pending.reject(pending, problem)
  }

  /** The last attempt failed, but an earlier one may have succeeded. The receipt reports the outcome. */
  #rejectUncertain (pending: PendingRequest): void {
    this.#pending.rejectUnknown(pending, 'an earlier leader did not respond and may have applied the write')
  }

  #retryUncertain (pending: PendingRequest, reason: string): void {
    pending.isUncertain = true
    if (isDeduplicated(pending.draft)) this.#park(pending)
    else this.#pending.rejectUnknown(pending, reason)
  }

  /** Handles a write whose deadline has passed on the leader's clock. Retries the write once with a new receipt. */
  #retryExpired (pending: PendingRequest, leaderNow: number): void {
    const { receipts } = this.#options
    const { draft } = pending
    receipts.observeLeaderClock(leaderNow)
    const isOver = !this.#pending.has(pending) || pending.deadline < performance.now()
    if (isOver || draft.kind !== 'write') return
    if (pending.receipt === null || pending.isReceiptRenewed || pending.isUncertain) {
      const deadline = new Date(draft.receipt!.deadline).toISOString()
      return this.#resolve(pending, { ok: false, code: 'WRITE_EXPIRED', params: { deadline }, revision: 0 })
    }
    pending.isReceiptRenewed = true
    pending.receipt = this.#issueReceipt(draft)
    pending.draft = withReceipt(draft, pending.receipt)
    this.#route(pending)
  }

  #park (pending: PendingRequest): void {
    if (!this.#pending.has(pending)) return
    pending.timer.enter('forward')
    if (this.#closed) return this.#refuse(pending, draining())
    if (performance.now() > pending.leaderDeadline) {
      return this.#refuse(pending, new Problem('NO_LEADER', { reason: this.#options.noLeaderReason() }))
    }
    this.#parked.push(pending)
    this.#retry ??= setTimeout(() => {
      this.#retry = null
      this.#routeParked()
    }, retryMs)
  }

  #reportTimes ({ draft, origin, leader, timer }: PendingRequest): void {
    if (draft.kind !== 'write' || origin === undefined) return
    // The write has timed out in the Raft log.
    if (timer.phase === 'disk') timer.phase = this.#runtime!.delayedPhase
    timer.enter('forward')
    origin.onTimed?.(timer.times)
    const { slowWrites } = this.#options
    if (timer.total >= slowWrites.limitMs) slowWrites.add(draft, origin.requestId, leader, timer.times)
  }

  #routeParked (): void {
    if (this.#parked.length === 0) return
    const parked = this.#parked
    this.#parked = []
    for (const pending of parked) if (this.#pending.has(pending)) this.#route(pending)
  }

  /** Delays an outcome until this node has applied the write, so that the client can read the write on this node. */
  #waitUntilApplied (index: number): Promise<void> {
    if (this.#options.database.applied.index >= index) return Promise.resolve()
    return new Promise((resolve) => { this.#notApplied.push({ index, resolve }) })
  }

  #resolveApplied (): void {
    if (this.#notApplied.length === 0) return
    const { index: applied } = this.#options.database.applied
    const waiting = this.#notApplied
    this.#notApplied = waiting.filter(({ index }) => index > applied)
    for (const { index, resolve } of waiting) if (index <= applied) resolve()
  }
}

function draining (): Problem {
  return new Problem('DRAINING', { reason: 'the node is shutting down' })
}

/** Returns true if the state machine applies the write only once, even if it is sent several times. */
function isDeduplicated (draft: CommandDraft): boolean {
  return draft.kind === 'write' && (draft.idempotency !== undefined || isQueued(draft))
}

function isQueued (draft: CommandDraft): boolean {
  return draft.kind === 'write' && draft.receipt?.isDeduplicated === true
}

function isExpired (outcome: Outcome): boolean {
  return !outcome.ok && outcome.code === 'WRITE_EXPIRED'
}

function withReceipt (draft: CommandDraft, receipt: IssuedReceipt | null): CommandDraft {
  return receipt === null || draft.kind !== 'write' ? draft : addReceipt(draft, receipt)
}
