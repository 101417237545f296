import { writeU64 } from '../../lib/binary.ts'
import { isActive, isWatched, isWithdrawing, type ProposalRecord } from '../../model/proposal-record.ts'
import { prefixRange } from './keys.ts'
import { Tally } from './tally.ts'

/* The rows of proposals are in the family `catalog`, and contain JSON. */

export interface ProposalCounters {
  lastId: number
  /** See `ProposalEvent.sequence`. */
  lastSequence: number
  /** The newest event of the proposals that are no longer kept. */
  droppedSequence: number
}

export const proposalRows = prefixRange(Buffer.from('p'))
export const proposalRecordRows = prefixRange(Buffer.from('pr'))
export const proposalCountersKey = Buffer.from('pn')

export function proposalRecordKey (id: number): Buffer {
  return keyOf('pr', id)
}

export function proposalContentKey (id: number): Buffer {
  return keyOf('pc', id)
}

function keyOf (prefix: string, id: number): Buffer {
  const key = Buffer.alloc(10, prefix)
  writeU64(key, id, 2)
  return key
}

/** The records of all proposals, in memory. During a batch, they can be a few commands ahead of the values. */
export class Proposals {
  counters: Readonly<ProposalCounters> = { lastId: 0, lastSequence: 0, droppedSequence: 0 }
  /** These three count for each result of `ownerOfProposal`. */
  readonly activeCount = new Tally()
  readonly activeBytes = new Tally()
  readonly closedBytes = new Tally()
  /** The order of these maps can differ between nodes. */
  readonly #byId = new Map<number, ProposalRecord>()
  readonly #active = new Map<number, ProposalRecord>()
  readonly #watched = new Map<number, ProposalRecord>()
  readonly #withdrawing = new Map<number, ProposalRecord>()

  get byId (): ReadonlyMap<number, ProposalRecord> {
    return this.#byId
  }

  get active (): ReadonlyMap<number, ProposalRecord> {
    return this.#active
  }

  get watched (): ReadonlyMap<number, ProposalRecord> {
    return this.#watched
  }

  /** A rollout before its second attempt is also in `active`. */
  get withdrawing (): ReadonlyMap<number, ProposalRecord> {
    return this.#withdrawing
  }

  /** @param record undefined deletes the record */
  set (id: number, record: ProposalRecord | undefined): void {
    const before = this.#byId.get(id)
    if (before !== undefined) this.#count(before, -1)
    if (record !== undefined) this.#count(record, 1)
    if (record === undefined) this.#byId.delete(id)
    else this.#byId.set(id, record)
    if (record === undefined || !isActive(record)) this.#active.delete(id)
    else this.#active.set(id, record)
    if (record === undefined || !isWatched(record)) this.#watched.delete(id)
    else this.#watched.set(id, record)
    if (record === undefined || !isWithdrawing(record)) this.#withdrawing.delete(id)
    else this.#withdrawing.set(id, record)
  }

  #count (record: ProposalRecord, sign: 1 | -1): void {
    const owner = ownerOfProposal(record)
    if (!isActive(record)) return this.closedBytes.add(owner, sign * bytesOfProposal(record))
    this.activeCount.add(owner, sign)
    this.activeBytes.add(owner, sign * bytesOfProposal(record))
  }
}

/** Returns the identity for whose share a proposal counts. Anonymous callers have one share together. */
export function ownerOfProposal ({ author }: Pick<ProposalRecord, 'author'>): string {
  return author.roots[0] ?? ''
}

/**
 * A record counts several times and has a minimum size, because it stays in memory. The state machine uses this size.
 */
export function bytesOfProposal (record: ProposalRecord): number {
  return record.contentBytes + 8192 + 4 * JSON.stringify(record).length
}
