import { ownTimeOf } from '../../../../lib/pacing/own-time.ts'
import type { ProposalRecord } from '../../../../model/proposal-record.ts'
import { ownerOfProposal } from '../../../../storage/rows/proposals.ts'

export interface Clocks {
  /** A monotonic clock, in milliseconds. */
  now: () => number
}

/**
 * After a round, its owner rests this many times as long, so it gets at most a fifth of the node's time. Only its own
 * work counts: neither a wait for a lost node nor the work of others may delay the next abort.
 */
const restFactor = 4

/** Most of a task is a wait for other nodes. */
const tasksPerOwner = 4

/** Runs background work for proposals: a few tasks at a time for each owner, and the owners side by side. */
export class Rounds {
  /** By owner. Infinity during a round. */
  readonly #restsUntil = new Map<string, number>()
  readonly #now: () => number

  constructor ({ now }: Clocks) {
    this.#now = now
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
      const queue = owned.values()
      const work = async (): Promise<void> => {
        for (const record of queue) await task(record).catch((error: unknown) => errors.push(error))
      }
      const workMs = await ownTimeOf(() => Promise.all(Array.from({ length: tasksPerOwner }, work)), this.#now)
      this.#restsUntil.set(owner, this.#now() + restFactor * workMs)
    }))
    if (errors.length > 0) throw errors[0]
  }
}
