import { addTimestamp, encodeOwnCommand } from '../../../model/command.ts'
import { needsExpiryClock } from '../../../model/expiry.ts'
import { stepBytesOf } from '../../../model/proposal-record.ts'
import type { Command, Operation, Outcome, WriteCommand, WriteDraft } from '../../../model/types.ts'
import type { RequestResult, WaitFor } from './request-result.ts'
import type { WriteTimer } from './write-timer.ts'

export interface QueuedWrite {
  draft: WriteDraft
  waitFor: WaitFor
  timer: WriteTimer
  onResult: (result: RequestResult) => void
}

/** The result of a log entry, with the `performance.now()` times at which it was durable and committed. */
export type EntryResult =
  Exclude<RequestResult, { result: 'applied' }> |
  { result: 'applied', index: number, outcome: Outcome, durableAt: number | undefined, committedAt: number | undefined }

export interface WriteQueueOptions {
  idempotencySeconds: number
  /** The time for new commands, in milliseconds since 1970. */
  timestamp: () => number
  /** Null if this node cannot read the expiry clock yet. */
  expiryClock: () => number | null
  propose: (data: Buffer, onResult: (result: EntryResult) => void, onAppended: () => void) => void
  /** Schedules a call of `proposeIfDue`. */
  wake: () => void
}

/**
 * An entry takes no more writes once it reaches this size. A larger entry would delay its first write,
 * because a follower acknowledges an entry only as a whole.
 */
const entryBytesMax = 256 * 1024

/** Maximum time that a write waits in this queue. */
const gatherMs = 5

/**
 * Combines concurrent writes into one log entry. The writes share the costs of the entry: the disk sync, the messages
 * to followers and the database batch. These cost about as much as ten writes.
 */
export class WriteQueue {
  readonly #options: WriteQueueOptions
  #writes: QueuedWrite[] = []
  /** Number of writes in the last request. */
  #lastCount = 0
  /** Number of waiting writes at the last call of `proposeIfDue`. */
  #seenCount = 0
  /** The writes of the last entry, until its result is known. */
  #unfinished: QueuedWrite[] | null = null
  #timer: NodeJS.Timeout | null = null
  #isOverdue = false

  constructor (options: WriteQueueOptions) {
    this.#options = options
  }

  add (write: QueuedWrite): void {
    this.#writes.push(write)
  }

  /**
   * Call this method at the end of a turn of the event loop. The writes wait while the previous entry is unfinished,
   * and while each turn brings more writes. A client that writes alone never waits.
   */
  proposeIfDue (): void {
    const { length } = this.#writes
    if (length === 0) return
    const isGrowing = this.#lastCount > 1 && length > this.#seenCount
    this.#seenCount = length
    if (this.#isOverdue || (this.#unfinished === null && !isGrowing)) return this.proposeAll()
    if (this.#unfinished === null) this.#options.wake()
    this.#timer ??= setTimeout(() => {
      this.#isOverdue = true
      this.#options.wake()
    }, gatherMs)
  }

  /** Proposes all waiting writes. */
  proposeAll (): void {
    if (this.#writes.length === 0) return
    const writes = this.#writes
    this.#writes = []
    this.#lastCount = writes.length
    this.#seenCount = 0
    this.#isOverdue = false
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
    const { timestamp: now, idempotencySeconds } = this.#options
    const timestamp = now()
    let [group, commands, bytes]: [QueuedWrite[], WriteCommand[], number] = [[], [], 0]
    for (const write of writes) {
      const { draft } = write
      // The state machine would reject the write.
      if (draft.receipt !== undefined && timestamp > draft.receipt.deadline) {
        write.onResult({ result: 'expired', now: timestamp })
        continue
      }
      const command = addTimestamp(draft, timestamp, timestamp + idempotencySeconds * 1000)
      if (needsExpiryClock(draft)) {
        const expiryClock = this.#options.expiryClock()
        // The router then tries again.
        if (expiryClock === null) {
          write.onResult({ result: 'not-leader' })
          continue
        }
        command.expiryClock = expiryClock
      }
      group.push(write)
      commands.push(command)
      bytes += sizeOf(draft.compare) + sizeOf(draft.then) + sizeOf(draft.else ?? []) + (draft.mark?.content.length ?? 0)
      bytes += stepBytesOf(draft.step)
      if (bytes < entryBytesMax) continue
      this.#propose(group, commands, timestamp)
      ;[group, commands, bytes] = [[], [], 0]
    }
    if (group.length > 0) this.#propose(group, commands, timestamp)
  }

  #propose (writes: QueuedWrite[], commands: WriteCommand[], timestamp: number): void {
    const command: Command = commands.length === 1 ? commands[0]! : { kind: 'writes', timestamp, writes: commands }
    this.#unfinished = writes
    this.#options.propose(encodeOwnCommand(command), (result) => {
      if (this.#unfinished === writes) {
        this.#unfinished = null
        this.#seenCount = 0
        if (this.#writes.length > 0) this.#options.wake()
      }
      for (const [at, { timer, onResult }] of writes.entries()) {
        if (result.result !== 'applied') {
          onResult(result)
          continue
        }
        const { index, outcome, durableAt, committedAt } = result
        timer.enter('quorum', durableAt)
        timer.enter('apply', committedAt)
        const own = command.kind === 'writes' ? (outcome as Outcome & { ok: true }).parts![at]! : outcome
        onResult({ result: 'applied', outcome: own, index })
      }
    }, () => {
      for (const { waitFor, onResult } of writes) if (waitFor === 'appended') onResult({ result: 'appended' })
    })
  }
}

/** Returns the approximate size of operations or comparisons in the log. */
function sizeOf (operations: ReadonlyArray<Partial<Operation>>): number {
  let bytes = 0
  for (const { tenant = '', collection = '', key = '', message = '', tags, data } of operations) {
    bytes += tenant.length + collection.length + key.length + message.length + (data?.length ?? 0)
    if (tags !== undefined) for (const tag of tags) bytes += tag.length
  }
  return bytes
}
