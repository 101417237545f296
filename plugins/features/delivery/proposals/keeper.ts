import { isRolling, proposalLimits, type ProposalContent, type ProposalRecord } from '../../../../model/proposal-record.ts'
import type { Outcome, WriteDraft } from '../../../../model/types.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { findProposalConflict } from '../../../../storage/plan/proposal-conflict.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import type { StoredChange } from '../../../../storage/rows/change.ts'
import { Rounds, type Clocks } from './rounds.ts'
import { abortAtOnceWrite, assertApplied, stepWrite } from './step-writes.ts'

/** The parts of a node that its background work for proposals needs. */
export interface LeaderContext extends Clocks {
  database: Database
  /** Returns null until this node is the leader and has applied an entry of its term, and again after this term. */
  leaderTerm: () => number | null
  /** Resolves when this node has applied the write. */
  propose: (write: WriteDraft) => Promise<Outcome>
  /** The time of the cluster, in milliseconds since 1970. */
  time: () => number
}

/** Tells which changes can make a proposal outdated. */
interface Watch {
  /** Ids of its tenants and their ancestors. 0 stands for the top level. */
  tenants: Set<number>
  keys: Set<string>
  /** True if such a change has happened since the last check. */
  isDirty: boolean
}

/**
 * On the leader, ends the proposals that can no longer be applied. An open one expires or becomes outdated. A rollout
 * is aborted, because its overrides would hide the other write. Has no timer of its own, so the simulator can run it.
 */
export class ProposalKeeper {
  readonly #context: LeaderContext
  /** By the id of the proposal. */
  readonly #watches = new Map<number, Watch>()
  readonly #byTenant = new Map<number, Set<Watch>>()
  #rounds: Rounds | null = null

  constructor (context: LeaderContext) {
    this.#context = context
    context.database.onChanges((changes) => { if (this.#watches.size > 0) this.#learn(changes) })
  }

  /**
   * Call this at short intervals on every node. Calls can overlap.
   *
   * @throws the error of a read or a write. A later call tries again.
   */
  async tick (): Promise<void> {
    const { database, leaderTerm } = this.#context
    const isLeader = leaderTerm() !== null
    for (const id of this.#watches.keys()) if (!isLeader || !database.proposals.active.has(id)) this.#unwatch(id)
    this.#rounds = isLeader ? this.#rounds ?? new Rounds(this.#context) : null
    if (this.#rounds === null || database.proposals.active.size === 0) return
    const due = [...database.proposals.active.values()].filter((record) => this.#isDue(record))
    await this.#rounds.run(due, ({ id }) => this.#check(id))
  }

  #isDue (record: ProposalRecord): boolean {
    if (this.#hasExpired(record)) return true
    if (record.state === 'outdated') return false
    return this.#watches.get(record.id)?.isDirty !== false || this.#hasLostOverride(record)
  }

  #hasExpired (record: ProposalRecord): boolean {
    return !isRolling(record) && this.#context.time() >= expiryOf(record)
  }

  #hasLostOverride ({ rollout }: ProposalRecord): boolean {
    return rollout !== undefined && this.#context.database.leases.keyCountOf(rollout.lease) !== rollout.overrides
  }

  async #check (id: number): Promise<void> {
    const { database, propose } = this.#context
    const { record, hasLostOverride } = await database.betweenBatches(() => {
      const record = database.proposals.active.get(id)
      return { record, hasLostOverride: record !== undefined && this.#hasLostOverride(record) }
    })
    if (record === undefined) return
    if (this.#hasExpired(record)) {
      const reason = `it got no approval within ${proposalLimits.openDays} days`
      return assertApplied(await propose(stepWrite(record, { state: 'expired', event: { type: 'expired', reason } })))
    }
    if (record.state === 'outdated') return
    const content = await readProposalContent(database.store, id)
    const watch = this.#watches.get(id) ?? this.#watch(id, content)
    watch.isDirty = false
    try {
      const conflict = await findProposalConflict(database, content)
      const reason = conflict ?? (hasLostOverride ? 'another write has replaced or deleted an override in a ring' : null)
      if (reason !== null) assertApplied(await propose(conflictWrite(record, reason)))
    } catch (error) {
      watch.isDirty = true
      throw error
    }
  }

  #watch (id: number, { expectedTenantNames, compare }: ProposalContent): Watch {
    const { catalog } = this.#context.database
    const tenants = new Set([0, ...expectedTenantNames.flatMap((expected) => catalog.tenant(expected.id)?.path ?? [])])
    const watch = { tenants, keys: new Set(compare.map(({ key }) => key)), isDirty: true }
    this.#watches.set(id, watch)
    for (const tenant of tenants) {
      this.#byTenant.set(tenant, (this.#byTenant.get(tenant) ?? new Set<Watch>()).add(watch))
    }
    return watch
  }

  #unwatch (id: number): void {
    const watch = this.#watches.get(id)!
    this.#watches.delete(id)
    for (const tenant of watch.tenants) {
      const watches = this.#byTenant.get(tenant)!
      watches.delete(watch)
      if (watches.size === 0) this.#byTenant.delete(tenant)
    }
  }

  #learn (changes: StoredChange[]): void {
    for (const { scope: { type, tenants, key } } of changes) {
      const isEvent = type === 'put' && key === null
      const watches = this.#byTenant.get(tenants.at(type === 'tenant-create' ? -2 : -1) ?? 0)
      if (isEvent || watches === undefined) continue
      for (const watch of watches) watch.isDirty ||= key === null || watch.keys.has(key)
    }
  }
}

/** Returns the write that ends a proposal whose data has changed. */
export function conflictWrite (record: ProposalRecord, reason: string): WriteDraft {
  return isRolling(record) ? abortAtOnceWrite(record, { reason }) : stepWrite(record, { state: 'outdated', event: { type: 'outdated', reason } })
}

/** Returns the time at which a proposal expires unless it is approved. */
export function expiryOf ({ events }: ProposalRecord): number {
  return events[0]!.timestamp + proposalLimits.openDays * 86_400_000
}
