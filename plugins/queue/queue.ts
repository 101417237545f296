import { setTimeout as delay } from 'node:timers/promises'
import type { FastifyInstance } from 'fastify'
import { ownBytes } from '../../lib/own-memory.ts'
import { BinaryReader, BinaryWriter } from '../../lib/binary.ts'
import { Problem } from '../../model/problem.ts'
import { decodeDraft, encodeDraft, UnknownCommandError } from '../../model/command.ts'
import type { Outcome, Receipt, WriteDraft } from '../../model/types.ts'
import { ownerOf } from '../fairness/owner.ts'
import { FairLimit } from '../fairness/fair-limit.ts'
import type { QueueFile } from './file.ts'

type Origin = NonNullable<Parameters<FastifyInstance['raft']['propose']>[1]>

export interface QueuedWrite {
  /** Milliseconds since 1970, by the clock of this node. */
  acceptedAt: number
  /** Index of the last Raft log entry that this node had applied when it accepted the write. */
  after: number
  origin: Origin
  draft: WriteDraft & { receipt: Receipt }
}

export interface QueueOptions {
  file: QueueFile
  raft: Pick<FastifyInstance['raft'], 'propose' | 'receipts' | 'refusalOf' | 'isLeaving' | 'isRemoved'>
  database: Pick<FastifyInstance['database'], 'timestamp' | 'access'>
  /** Resolves to the reason why the author of a write cannot write anymore, or null. */
  authorProblem: (draft: WriteDraft) => Promise<Problem | null>
  writesMax: number
  bytesMax: number
  /** Time after which a write is rejected if no leader has accepted it. */
  seconds: number
  /** Retention time of idempotency keys. */
  idempotencySeconds: number
  /** Time for which a leaving node tries to send a new write before it responds. */
  writeTimeoutSeconds: number
  log: FastifyInstance['log']
  /** Called when a write leaves the queue, with the time that it spent there. */
  onDone: (result: Result, seconds: number) => void
}

export type Result = 'committed' | 'rejected' | 'expired'

interface Item extends QueuedWrite {
  /** A `performance.now()` time. After a restart, the start time of the node. */
  queuedAt: number
  number: number
  bytes: number
  owner: string
  /** The attempts in which the check of a plugin has failed. */
  pluginFaults: number
}

/** Delay before a write is sent again. This delay does not include the wait for a leader. */
const retryMs = 200

/** A plugin that always fails for one write must not block the later ones. One failure can be due to an election. */
const pluginFaultsMax = 3

const sentPollMs = 10

/** Minimum interval between `forget` commands, because each command adds an entry to the Raft log of every node. */
const expireIntervalMs = 2000

/**
 * Sends accepted writes to the leader, one at a time and in order. The state machine detects duplicates by their
 * receipt, so a node can send a write again after a crash. Each write with `ack=queue` takes this way, even if a leader
 * is available, so that it cannot overtake older ones.
 */
export class Queue {
  readonly #options: QueueOptions
  readonly #closing = new AbortController()
  #items: Item[] = []
  #bytes = 0
  /** They also count the writes that are not on disk yet. */
  readonly #limits: Record<'writes' | 'bytes', FairLimit>
  #nextNumber: number
  #isSending = false
  /** Reason why the first write cannot be sent. */
  #waitsFor: string | null = null
  /** Earliest time for the next `forget` command, as a `performance.now()` time. */
  #nextExpire = 0

  constructor (options: QueueOptions) {
    this.#options = options
    this.#limits = { writes: new FairLimit(options.writesMax), bytes: new FairLimit(options.bytesMax) }
    for (const [number, bytes] of options.file.writes) this.#push(number, bytes.length, decodeQueuedWrite(bytes))
    this.#nextNumber = (this.#items.at(-1)?.number ?? 0) + 1
    const { length } = this.#items
    if (length > 0) options.log.info({ writes: length }, 'resuming queued writes')
  }

  get items (): readonly QueuedWrite[] {
    return this.#items
  }

  get bytes (): number {
    return this.#bytes
  }

  /** See `QueueFile.failure`. */
  get failure (): Error | null {
    return this.#options.file.failure
  }

  get waitsFor (): string | null {
    return this.#options.file.failure?.message ?? this.#waitsFor
  }

  /** Starts to send the queued writes, such as the remaining writes after a restart. */
  start (): void {
    if (!this.#isSending && this.#items.length > 0) void this.#sendAll()
  }

  /**
   * Adds a write to the queue. Resolves to the receipt of the write when the write is on disk. A node that
   * leaves its cluster first sends the write, because its removal ends the sending for good.
   *
   * @throws Problem QUEUE_FULL; OUTCOME_UNKNOWN if the disk failed and may have stored the write, or if a leaving node
   * cannot send it; or the reason why this node accepts no writes
   */
  async add (draft: WriteDraft, { onTimed, ...origin }: Origin): Promise<string> {
    const startedAt = performance.now()
    const { file, raft, seconds, idempotencySeconds } = this.#options
    if (this.#closing.signal.aborted) throw new Problem('DRAINING', { reason: 'the node is shutting down' })
    // The queue file must stay readable for the previous release until the cluster version rises.
    const refusal = raft.refusalOf(draft)
    if (refusal !== null) throw refusal
    if (file.failure !== null) throw new Problem('STORAGE_FAILED', { reason: reasonOf(file.failure) })
    // The write must leave the queue before its idempotency key expires. After the key expires, the write could be
    // applied a second time.
    const timeoutSeconds = draft.idempotency === undefined ? seconds : Math.min(seconds, idempotencySeconds)
    const { after, ...receipt } = raft.receipts.issue(timeoutSeconds * 1000, true)
    const write: QueuedWrite = { acceptedAt: Date.now(), after, origin, draft: { ...draft, receipt } }
    const bytes = ownBytes(encodeQueuedWrite(write))
    const owner = ownerOf(this.#options.database, draft.author)
    this.#assertSpace(owner, bytes.length)
    const number = this.#nextNumber++
    const text = raft.receipts.textOf({ ...receipt, after }, draft)
    this.#count(owner, 1, bytes.length)
    try {
      await file.add(number, bytes)
    } catch (error) {
      const reason = `the write queue file is not writable (${reasonOf(error as Error)})`
      throw new Problem('OUTCOME_UNKNOWN', { reason, receipt: text }, { cause: error })
    } finally {
      this.#count(owner, -1, -bytes.length)
    }
    onTimed?.({ queue: Math.round((performance.now() - startedAt) * 1000) / 1000 })
    // The values of `write` would keep the buffers of its request in memory.
    this.#push(number, bytes.length, decodeQueuedWrite(bytes))
    this.start()
    if (raft.isLeaving || raft.isRemoved) await this.#waitUntilSent(number, text)
    return text
  }

  /** Stops sending. After a restart, the node sends the remaining writes. */
  async close (): Promise<void> {
    this.#closing.abort()
    await this.#options.file.close()
  }

  async #waitUntilSent (number: number, receipt: string): Promise<void> {
    const { raft, writeTimeoutSeconds } = this.#options
    const end = performance.now() + writeTimeoutSeconds * 1000
    while ((this.#items[0]?.number ?? Infinity) <= number) {
      if (raft.isRemoved || performance.now() >= end) {
        throw new Problem('OUTCOME_UNKNOWN', { reason: 'the node is leaving the cluster, and has not sent the write', receipt })
      }
      await delay(sentPollMs)
    }
  }

  #assertSpace (owner: string, bytes: number): void {
    const { writesMax, bytesMax } = this.#options
    if (!this.#limits.writes.hasRoom(owner)) {
      throw new Problem('QUEUE_FULL', { setting: 'CHANGEWELL_QUEUE_WRITES_MAX', limit: writesMax })
    }
    if (!this.#limits.bytes.hasRoom(owner, bytes)) {
      throw new Problem('QUEUE_FULL', { setting: 'CHANGEWELL_QUEUE_BYTES_MAX', limit: bytesMax })
    }
  }

  #count (owner: string, writes: number, bytes: number): void {
    this.#limits.writes.add(owner, writes)
    this.#limits.bytes.add(owner, bytes)
  }

  #push (number: number, bytes: number, write: QueuedWrite): void {
    const owner = ownerOf(this.#options.database, write.draft.author)
    this.#items.push({ ...write, number, bytes, owner, queuedAt: performance.now(), pluginFaults: 0 })
    this.#count(owner, 1, bytes)
    this.#bytes += bytes
  }

  async #sendAll (): Promise<void> {
    this.#isSending = true
    const { signal } = this.#closing
    while (!signal.aborted && this.#items.length > 0) {
      if (await this.#send(this.#items[0]!)) continue
      await delay(retryMs, undefined, { signal }).catch(() => {})
    }
    this.#isSending = false
  }

  /** Returns false if the write must be sent again. */
  async #send (item: Item): Promise<boolean> {
    const { log } = this.#options
    const { signal } = this.#closing
    try {
      const result = resultOf(await this.#propose(item))
      // The leader may have rejected the write only because the leader's clock is ahead. The next leader could still
      // accept the write.
      if (signal.aborted || (result === 'expired' && !await this.#isExpired(item))) return false
      this.#waitsFor = null
      this.#remove(item, result)
      return true
    } catch (error) {
      if (signal.aborted) return false
      const reason = reasonOf(error as Error)
      if (reason !== this.#waitsFor) log.warn({ reason, err: error, writes: this.#items.length }, 'failed to send queued write, retrying')
      this.#waitsFor = reason
      if (!await this.#isExpired(item) || signal.aborted) return false
      this.#remove(item, 'expired')
      return true
    }
  }

  /**
   * Returns true if the clock of the database has passed the deadline. The outcome is then final. The clock of this
   * node may be wrong, so it only triggers a `forget` command, which advances the clock of the database.
   */
  async #isExpired ({ draft: { receipt: { deadline } } }: Item): Promise<boolean> {
    const { raft, database } = this.#options
    const isDue = performance.now() >= this.#nextExpire
    if (isDue && database.timestamp <= deadline && raft.receipts.clock > deadline) {
      this.#nextExpire = performance.now() + expireIntervalMs
      await raft.propose({ kind: 'forget' }).catch(() => {})
    }
    return database.timestamp > deadline
  }

  /**
   * Proposes the write. If its token has ended, or a schema or a hook rejects it, proposes a `reject` command, which
   * stores the rejection. The receipt then reports the reason, and delayed duplicates of the write have no effect.
   */
  async #propose (item: Item): Promise<Outcome> {
    const { draft, origin, queuedAt } = item
    const { raft, log, authorProblem } = this.#options
    const reject = (problem: Problem): Promise<Outcome> => {
      log.info({ err: problem, ...origin }, 'queued write rejected')
      const { code, params } = problem
      return raft.propose({ kind: 'reject', receipt: draft.receipt, code, params }, origin)
    }
    const problem = await authorProblem(draft)
    if (problem !== null) return await reject(problem)
    try {
      return await raft.propose(draft, { ...origin, queuedAt })
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      if (isPluginFault(error)) item.pluginFaults++
      const isFinal = isPluginFault(error) ? item.pluginFaults >= pluginFaultsMax : finalCodes.includes(error.code)
      if (!isFinal) throw error
      return await reject(error)
    }
  }

  #remove (item: Item, result: Result): void {
    const { file, log, onDone } = this.#options
    this.#items.shift()
    this.#bytes -= item.bytes
    this.#count(item.owner, -1, -item.bytes)
    if (this.#items.length === 0) this.#waitsFor = null
    file.remove(item.number)
    onDone(result, (performance.now() - item.queuedAt) / 1000)
    log.debug({ ...item.origin, outcome: result }, 'queued write finished')
  }
}

function resultOf (outcome: Outcome): Result {
  if (outcome.ok) return 'committed'
  return outcome.code === 'WRITE_EXPIRED' ? 'expired' : 'rejected'
}

/** The refusals of schemas and hooks that a retry would not change. */
const finalCodes = [
  'WRITE_REJECTED', 'SCHEMA_VIOLATED', 'SCHEMA_TOO_SLOW', 'INVALID_SCHEMA', 'TENANT_NOT_FOUND', 'TENANT_RENAMED', 'SHARE_EXCEEDED',
]

function isPluginFault ({ code, params }: Problem): boolean {
  return code === 'HOOK_FAILED' && 'plugin' in params && !('temporary' in params)
}

function reasonOf (error: Error): string {
  if (!(error instanceof Problem)) return error.message
  const { hook, reason } = error.params as { hook?: string, reason?: string }
  if (reason === undefined) return error.code
  return hook === undefined ? reason : `validation hook "${hook}" failed: ${reason}`
}

function encodeQueuedWrite ({ acceptedAt, after, origin, draft }: QueuedWrite): Buffer {
  const command = encodeDraft(draft)
  return new BinaryWriter().u64(acceptedAt).u64(after).text(origin.requestId).text(origin.traceparent ?? '').bytes(command).finish()
}

function decodeQueuedWrite (bytes: Buffer): QueuedWrite {
  const from = new BinaryReader(bytes)
  const [acceptedAt, after, requestId] = [from.u64(), from.u64(), from.text()]
  const origin = { requestId, traceparent: from.text() || undefined }
  const draft = decodeDraft(from.bytes()) as QueuedWrite['draft']
  if (!from.done) throw new UnknownCommandError('with unknown fields at its end')
  return { acceptedAt, after, origin, draft }
}
