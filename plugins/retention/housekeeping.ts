import { setTimeout as sleep } from 'node:timers/promises'
import type { Database } from '../../storage/database/database.ts'
import { expiredRange } from '../../storage/rows/keys.ts'
import { retentionStepMsMax } from '../../storage/rows/meta.ts'
import { closedChunks, expiredChunks } from '../../storage/rows/outcomes.ts'
import type { Range, Row } from '../../storage/rows/store.ts'
import type { Outcome, CommandDraft } from '../../model/types.ts'
import type { ClusterClock } from '../raft/cluster-clock.ts'
import { nextTrim } from './history-limits.ts'
import { TenantHistoryLimits } from './tenant-history-limits.ts'
import { TokenSweeper } from './token-sweeper.ts'

export interface HousekeepingOptions {
  database: Database
  clock: Pick<ClusterClock, 'timestamp'>
  isLeader: () => boolean
  propose: (draft: CommandDraft) => Promise<Outcome>
}

/** Pause between commands that delete history, so that most of the processor time remains for clients. */
const trimPauseMs = 20

/**
 * On the leader, proposes to delete expired idempotency keys, outcomes and tokens, and history beyond the retention
 * limit. The deletions are commands in the Raft log, so that all nodes delete the same data at the same log position.
 */
export class Housekeeping {
  readonly #options: HousekeepingOptions
  readonly #tenantLimits: TenantHistoryLimits
  readonly #tokens: TokenSweeper

  constructor (options: HousekeepingOptions) {
    this.#options = options
    this.#tenantLimits = new TenantHistoryLimits(options.database)
    this.#tokens = new TokenSweeper(options.database)
  }

  /** Proposes deletions until nothing is left to delete. */
  async run (signal: AbortSignal): Promise<void> {
    const { database, clock, isLeader, propose } = this.#options
    try {
      while (!signal.aborted && isLeader()) {
        const sweep = this.#tokens.next(clock.timestamp)
        if (sweep !== null) await propose(sweep)
        if (await this.#hasExpired()) {
          await propose({ kind: 'forget' })
          continue
        }
        const before = database.usage.total().historyChanges
        const trim = await nextTrim(database, clock.timestamp)
        if (trim !== null) await propose(trim)
        else {
          const revisions = await this.#tenantLimits.next(clock.timestamp)
          if (revisions === null) break
          if (revisions.length > 0) await propose({ kind: 'trim-tenants', revisions })
        }
        // Do not pause while clients add changes faster than these commands delete them.
        if (trim === null || database.usage.total().historyChanges < before) await sleep(trimPauseMs)
      }
    } catch (error) {
      this.#tenantLimits.reset()
      throw error
    }
  }

  async #hasExpired (): Promise<boolean> {
    const { database, clock } = this.#options
    const { newestOutcomes, timestamp } = database
    const now = clock.timestamp
    if (await this.#firstOf(expiredRange(database.retentionTimeAt(now))) !== null) return true
    // The retention time advances only when a command is applied. Without client writes, this node must therefore
    // propose a command, so that idempotency keys do not expire late.
    const isIdle = now - timestamp > retentionStepMsMax / 2
    if (isIdle && await this.#firstOf(expiredRange(Number.MAX_SAFE_INTEGER)) !== null) return true
    const chunk = await this.#firstOf(closedChunks(newestOutcomes))
    return chunk !== null && expiredChunks([chunk], now) !== null
  }

  async #firstOf (range: Range): Promise<Row | null> {
    const rows = this.#options.database.store.scan('requests', range, { limit: 1 })[Symbol.asyncIterator]()
    const { done, value } = await rows.next()
    await rows.return?.()
    return done === true ? null : value
  }
}
