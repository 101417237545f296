import { Problem } from '../../model/problem.ts'
import type { Authored, ExpiringKey, Outcome, CommandDraft } from '../../model/types.ts'
import type { Database, ExpiryNews } from '../../storage/database/database.ts'
import { readExpiringKeys } from '../../storage/read/expiry.ts'
import { isUsableBy } from '../../storage/rows/leases.ts'
import type { LeaderTime } from '../raft/runtime/expiry-clock.ts'
import { LeaseTimers } from './lease-timers.ts'

export interface ExpirerOptions {
  database: Pick<Database, 'access' | 'leases' | 'settings' | 'store' | 'cache' | 'expiryClock' | 'onExpiryNews'>
  /** Returns null until this node is the leader and has applied an entry of its term, and again after this term. */
  leaderTime: () => LeaderTime | null
  /** Resolves when this node has applied the command. */
  propose: (draft: CommandDraft) => Promise<Outcome>
  /** Resolves when a quorum has confirmed the leader after the call, and this node has applied all earlier writes. */
  readBarrier: () => Promise<void>
  /** Called after each command with its numbers of keys and leases, and the delay of its oldest key. */
  onExpired?: (event: { keys: number, leases: number, delayMs: number }) => void
}

/** Maximum number of keys, and of leases, in one command. Other writes wait for at most one command. */
const itemsMax = 256

/**
 * The leader stores the expiry clock at intervals while a key has a deadline or a lease is not renewed in its term,
 * because a restart loses the time since. The intervals start short and double, for nodes that restart often.
 */
const checkpointMs = { min: 500, max: 10_000 }

/** A new leader adds this many election timeouts to the leases, so that their holders can find it. */
const graceElections = 2

/** The state of the leader in one term. */
interface Term {
  term: number
  /** The expiry clock at the start. */
  start: number
  timers: LeaseTimers
  /** No key has an earlier deadline. */
  nextDeadline: number
  /** The earliest deadline that a write has added since the last read of the index. */
  addedDeadline: number
  /** Leases of earlier terms whose renewals wait for a command. */
  renewed: Set<string>
  running: Promise<void> | null
}

/**
 * On the leader, decides when keys and leases expire, and proposes their deletion. Has no clock, timer or network of
 * its own, so the simulator can run it. See docs/internals/expiry.md.
 */
export class Expirer {
  readonly #options: ExpirerOptions
  #term: Term | null = null

  constructor (options: ExpirerOptions) {
    this.#options = options
    options.database.onExpiryNews((news) => this.#learn(news))
  }

  /**
   * Proposes commands until nothing is due. Call this at short intervals on every node. Calls can overlap.
   *
   * @throws the error of a read or a write. The next call tries again.
   */
  async tick (): Promise<void> {
    for (;;) {
      const now = this.#now()
      if (now === null || now.term.running !== null || !this.#isDue(now.term, now.clock)) return
      await this.#run(now.term)
    }
  }

  /**
   * Restarts the time of a lease. Only the first renewal under a new leader writes to the log.
   *
   * @returns the time of the lease, in seconds
   * @throws Problem LEASE_NOT_FOUND, NO_LEADER, and as `propose` and `readBarrier`
   */
  async renew (id: string, caller: Authored): Promise<number> {
    const { term } = this.#leading()
    await this.#options.readBarrier()
    for (;;) {
      const { clock } = this.#leading(term)
      const lease = this.#options.database.leases.byId.get(id)
      if (lease === undefined || !isUsableBy(lease, caller, this.#options.database.access)) throw new Problem('LEASE_NOT_FOUND', { lease: id })
      if (!term.timers.ended.has(id)) {
        term.timers.extend(lease, clock)
        if (lease.term === term.term) return lease.ttlSeconds
        term.renewed.add(id)
      }
      await this.#run(term)
    }
  }

  /** Ends a lease before its time, with the next command. Has no effect unless this node is the leader. */
  end (id: string): void {
    this.#now()?.term.timers.end(id)
  }

  /**
   * Returns the milliseconds until each lease ends.
   *
   * @throws Problem NO_LEADER
   */
  timesLeft (ids: readonly string[]): number[] {
    const { term, clock } = this.#leading()
    return ids.map((id) => term.timers.timeLeft(id, clock))
  }

  #now (): { term: Term, clock: number } | null {
    const { database, leaderTime } = this.#options
    const time = leaderTime()
    if (time === null) return (this.#term = null)
    const { term, clock } = time
    if (this.#term?.term !== term) {
      const timers = new LeaseTimers(database.leases, time, graceElections * database.settings.electionMs)
      this.#term = {
        term, start: clock, timers, nextDeadline: 0, addedDeadline: Infinity, renewed: new Set(), running: null,
      }
    }
    return { term: this.#term, clock }
  }

  /** @throws Problem NO_LEADER unless this node is the leader, in the given term if there is one */
  #leading (term?: Term): { term: Term, clock: number } {
    const now = this.#now()
    if (now === null || now.term !== (term ?? now.term)) throw new Problem('NO_LEADER', { reason: 'the leader has changed' })
    return now
  }

  #learn ({ deadline, leases }: ExpiryNews): void {
    const now = this.#now()
    if (now === null) return
    now.term.addedDeadline = Math.min(now.term.addedDeadline, deadline)
    for (const id of leases) now.term.timers.update(id, now.clock)
  }

  #isDue (term: Term, clock: number): boolean {
    term.timers.check(clock)
    return clock > Math.min(term.nextDeadline, term.addedDeadline) || this.#needsCommand(term, clock)
  }

  /** Returns true if a command is necessary although no key is due. */
  #needsCommand ({ start, timers, renewed, nextDeadline, addedDeadline }: Term, clock: number): boolean {
    if (timers.needsTermStart || timers.ended.size > 0 || renewed.size > 0) return true
    if (Math.min(nextDeadline, addedDeadline) === Infinity && timers.unrenewed.size === 0) return false
    const stored = this.#options.database.expiryClock
    return clock > stored + Math.min(Math.max(stored - start, checkpointMs.min), checkpointMs.max)
  }

  /** Starts a command unless one is running, and waits for it. */
  #run (term: Term): Promise<void> {
    return (term.running ??= this.#proposeDue(term).finally(() => { term.running = null }))
  }

  async #proposeDue (term: Term): Promise<void> {
    const { database, propose, onExpired } = this.#options
    const { keys, nextDeadline } = await this.#dueKeys(term)
    if (keys.length === 0) term.nextDeadline = nextDeadline
    // The state machine would delay other writes while it reads the values.
    await Promise.all(new Set(keys.map((key) => database.cache.prefetch(key))))
    const { clock } = this.#leading(term)
    if (keys.length === 0 && !this.#needsCommand(term, clock)) return
    const ended = firstOf(term.timers.ended, (id) => Math.max(1, database.leases.keyCountOf(id)))
    const renewed = firstOf(term.renewed, () => 1)
    const outcome = await propose({ kind: 'expiry', term: term.term, clock, keys, ended, renewed })
    if (!outcome.ok) throw new Problem(outcome.code, outcome.params)
    term.nextDeadline = nextDeadline
    for (const id of renewed) term.renewed.delete(id)
    term.timers.useTermStarts()
    onExpired?.({ keys: keys.length, leases: ended.length, delayMs: clock - (keys[0]?.deadline ?? clock) })
  }

  /** Returns the keys for one command, and the earliest deadline of all other keys. */
  async #dueKeys (term: Term): Promise<{ keys: ExpiringKey[], nextDeadline: number }> {
    const from = term.nextDeadline = Math.min(term.nextDeadline, term.addedDeadline)
    term.addedDeadline = Infinity
    if (this.#leading(term).clock <= from) return { keys: [], nextDeadline: from }
    // A read from the start of the index would have to skip all deleted rows.
    const first = await readExpiringKeys(this.#options.database.store, from, itemsMax + 1)
    const { clock } = this.#leading(term)
    const keys = first.slice(0, itemsMax).filter(({ deadline }) => clock > deadline)
    return { keys, nextDeadline: first[keys.length]?.deadline ?? Infinity }
  }
}

/** Returns the first leases that fit in one command, and at least one. */
function firstOf (ids: Iterable<string>, sizeOf: (id: string) => number): string[] {
  const first: string[] = []
  let size = 0
  for (const id of ids) {
    size += sizeOf(id)
    if (size > itemsMax && first.length > 0) break
    first.push(id)
  }
  return first
}
