import { performance } from 'node:perf_hooks'
import type { ProposalRecord } from '../../model/proposal-record.ts'
import { ownerOfProposal } from '../../storage/rows/proposals.ts'

export interface Clocks {
  /** A monotonic clock, in milliseconds. */
  now: () => number
  /** Like `now`, but stops while the process is idle. The default measures the event loop. */
  busyMs?: () => number
}

/**
 * After a round, its owner rests this many times as long, so it gets at most a fifth of the node's time. Idle time does
 * not count: a wait for a lost node must not delay the next abort.
 */
const restFactor = 4

/** Most of a task is a wait for other nodes. */
const tasksPerOwner = 4

/** Runs background work for proposals: a few tasks at a time for each owner, and the owners side by side. */
export class Rounds {
  /** By owner. Infinity during a round. */
  readonly #restsUntil = new Map<string, number>()
  readonly #now: () => number
  readonly #busyMs: () => number

  constructor ({ now, busyMs = () => performance.eventLoopUtilization().active }: Clocks) {
    this.#now = now
    this.#busyMs = busyMs
  }

  /**
   * Runs a task for the records of those owners that are neither busy nor resting.
   *
   * @throws the first error of a task, after all tasks have ended
   */
  async run (records: ProposalRecord[], task: (record: ProposalRecord) => Promise<void>): Promise<void> {
    const start = this.#now()
    for (const [owner, end] of this.#restsUntil) if (end <= start) this.#restsUntil.delete(owner)
    const rounds = new Map<string, ProposalRecord[]>()
    for (const record of records) {
      const owner = ownerOfProposal(record)
      if (rounds.has(owner)) rounds.get(owner)!.push(record)
      else if (!this.#restsUntil.has(owner)) rounds.set(owner, [record])
    }
    const errors: unknown[] = []
    await Promise.all([...rounds].map(async ([owner, owned]) => {
      this.#restsUntil.set(owner, Infinity)
      const busyBefore = this.#busyMs()
      const queue = owned.values()
      await Promise.all(Array.from({ length: tasksPerOwner }, async () => {
        for (const record of queue) await task(record).catch((error: unknown) => errors.push(error))
      }))
      this.#restsUntil.set(owner, this.#now() + restFactor * (this.#busyMs() - busyBefore))
    }))
    if (errors.length > 0) throw errors[0]
  }
}
