import { Backoff } from './backoff.ts'
import { assertOptions } from './checks.ts'
import { ChangewellError, isTemporary } from './error.ts'
import { Lock, type LockOptions } from './lock.ts'
import type { LockQueue, QueueState } from './lock-queue.ts'
import { keepAlive } from './wait.ts'

/** The leader of an election. */
export interface Leader<Value = unknown> {
  /** The value with which the leader has campaigned. */
  readonly value: Value
  /** The JSON text of the value. */
  readonly text: string
  /** The fencing token of the leader. */
  readonly token: number
  /** The id of its lease. */
  readonly lease: string
}

const vacancyCheckMs = 5000

/** A lock whose value names the leader. An election and a lock with the same name exclude each other. */
export class Election<Value = unknown> {
  readonly #queue: () => LockQueue

  /** @param queue returns the queue with the current name or id of the tenant */
  constructor (queue: () => LockQueue) {
    this.#queue = queue
  }

  /**
   * Waits until this process is the leader. To resign, release the lock.
   *
   * @param value any JSON value, such as the address of this process
   * @throws the same errors as `Client.lock`
   */
  async campaign (value: Value, options: Pick<LockOptions, 'ttlSeconds' | 'signal'> = {}): Promise<Lock> {
    assertOptions(options, ['ttlSeconds', 'signal'])
    return (await Lock.acquire(this.#queue(), { ...options, value, wait: true }))!
  }

  /**
   * Reads the current leader from the server. Returns undefined if there is none.
   *
   * @throws ChangewellError
   */
  async leader ({ signal }: { signal?: AbortSignal | undefined } = {}): Promise<Leader<Value> | undefined> {
    return (await read<Value>(this.#queue(), signal)).leader
  }

  /**
   * Yields the current leader and then each new one, or undefined while there is none. It can skip a leader that has
   * already resigned. The iteration continues after outages, and ends when the signal aborts.
   *
   * @throws ChangewellError if the first read fails, or if the server rejects a request
   */
  async * observe (
    { signal }: { signal?: AbortSignal | undefined } = {}
  ): AsyncGenerator<Leader<Value> | undefined, void> {
    const backoff = new Backoff(this.#queue().http.pauses)
    let last: { token: number | undefined } | undefined
    for (;;) {
      const queue = this.#queue()
      const state = await read<Value>(queue, signal).catch((error) => {
        if (signal?.aborted !== true && (last === undefined || !isTemporary(ChangewellError.from(error)))) throw error
      })
      if (signal?.aborted === true) return
      if (state === undefined) continue
      const token = state.leader?.token
      if (last === undefined || last.token !== token) yield state.leader
      last = { token }
      // After the rename of an ancestor, only the departure of a leader would end the wait.
      const timeoutMs = state.leader === undefined ? vacancyCheckMs : undefined
      await keepAlive(queue.changed(state, { key: state.key, backoff, signal, timeoutMs }))
    }
  }
}

/** Returns the leader and its key at a revision. */
async function read<Value> (
  queue: LockQueue, signal: AbortSignal | undefined
): Promise<QueueState & { leader?: Leader<Value>, key?: string }> {
  for (;;) {
    const state = await queue.readOrInherited(signal)
    const [first] = state.contenders
    if (first === undefined) return state
    const text = await queue.textOf(first, signal)
    if (text === undefined) continue
    const leader = { value: JSON.parse(text), text, token: first.revision, lease: first.lease }
    return { ...state, leader, key: first.key }
  }
}
