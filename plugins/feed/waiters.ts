import type { FastifyReply } from 'fastify'
import type { Change } from '../../storage/rows/change.ts'
import { Problem } from '../../model/problem.ts'
import { TurnQueue } from '../../lib/pacing/turn-queue.ts'
import { FairLimit } from '../fairness/fair-limit.ts'

interface Waiter {
  matches: (change: Change) => boolean
  /** No change up to this revision matches. */
  checkedRevision: number
  reply: FastifyReply
  wake: () => void
}

const wakeupsPerTurn = 128

/** Requests that wait for a matching change. */
export class Waiters {
  readonly #waiters = new Set<Waiter>()
  readonly #places: FairLimit
  readonly #wakeups = new TurnQueue(wakeupsPerTurn)
  readonly #dismissed = new WeakSet<FastifyReply>()
  #closed = false

  constructor (max: number) {
    this.#places = new FairLimit(max)
  }

  get size (): number {
    return this.#waiters.size
  }

  /**
   * Waits for a matching change, the timeout, the end of the connection, or shutdown. Resolves to the revision after
   * which the caller continues to read. No change up to this revision matches.
   *
   * @param since the newest published revision, which the caller has read
   * @throws Problem TOO_MANY_READERS
   */
  wait (matches: (change: Change) => boolean, since: number, seconds: number, reply: FastifyReply): Promise<number> {
    const { raw: response, request: { owner, caller } } = reply
    if (!this.#places.hasRoom(owner)) {
      throw new Problem('TOO_MANY_READERS', { setting: 'CHANGEWELL_BLOCKED_READERS_MAX', limit: this.#places.max })
    }
    if (this.#closed || response.destroyed) return Promise.resolve(since)
    caller?.recheckAtExpiry()
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer)
        response.off('close', wake)
        if (this.#waiters.delete(waiter)) this.#places.remove(owner)
        this.#wakeups.run(() => resolve(waiter.checkedRevision))
      }
      const waiter: Waiter = { matches, checkedRevision: since, reply, wake }
      const timer = setTimeout(wake, seconds * 1000)
      response.once('close', wake)
      this.#waiters.add(waiter)
      this.#places.add(owner)
    })
  }

  publish (changes: Change[]): void {
    const last = changes.at(-1)?.revision ?? 0
    for (const waiter of this.#waiters) {
      const found = changes.find((change) => waiter.matches(change))
      // Changes are delivered with a delay, so they can be older than the start of the wait.
      waiter.checkedRevision = Math.max(waiter.checkedRevision, found === undefined ? last : found.revision - 1)
      if (found !== undefined) waiter.wake()
    }
  }

  /** Returns true if a long poll must end now, because its client has left or the node stops. */
  isOver (reply: FastifyReply): boolean {
    return this.#closed || reply.raw.destroyed || this.#dismissed.has(reply)
  }

  /** Returns a function for each long poll that ends it with its connection, so the next can reach another node. */
  listDismissals (): Array<() => void> {
    return [...this.#waiters].map(({ reply, wake }) => () => {
      if (reply.sent) return
      if (reply.request.raw.httpVersionMajor === 1) reply.header('connection', 'close')
      this.#dismissed.add(reply)
      wake()
    })
  }

  wakeAll (): void {
    for (const waiter of this.#waiters) waiter.wake()
  }

  close (): void {
    this.#closed = true
    this.wakeAll()
  }
}
