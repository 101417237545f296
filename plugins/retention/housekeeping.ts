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
 *
 * @returns a task that runs until nothing is left to delete
 */
export function housekeeping (options: HousekeepingOptions): (signal: AbortSignal) => Promise<void> {
  const { database, clock, isLeader, propose } = options
  const tenantLimits = new TenantHistoryLimits(database)
  const tokens = new TokenSweeper(database)
  return async (signal) => {
    try {
      while (!signal.aborted && isLeader()) {
        const sweep = tokens.next(clock.timestamp)
        if (sweep !== null) await propose(sweep)
        if (await hasExpired(database, clock.timestamp)) {
          await propose({ kind: 'forget' })
          continue
        }
        const before = database.usage.total().historyChanges
        const trim = await nextTrim(database, clock.timestamp)
        if (trim !== null) await propose(trim)
        else {
          const revisions = await tenantLimits.next(clock.timestamp)
          if (revisions === null) break
          if (revisions.length > 0) await propose({ kind: 'trim-tenants', revisions })
        }
        // Do not pause while clients add changes faster than these commands delete them.
        if (trim === null || database.usage.total().historyChanges < before) await sleep(trimPauseMs)
      }
    } catch (error) {
      tenantLimits.reset()
      throw error
    }
  }
}

async function hasExpired (database: Database, now: number): Promise<boolean> {
  const { newestOutcomes, timestamp } = database
  if (await firstOf(database, expiredRange(database.retentionTimeAt(now))) !== null) return true
  // The retention time advances only when a command is applied. Without client writes, this node must therefore
  // propose a command, so that idempotency keys do not expire late.
  const isIdle = now - timestamp > retentionStepMsMax / 2
  if (isIdle && await firstOf(database, expiredRange(Number.MAX_SAFE_INTEGER)) !== null) return true
  const chunk = await firstOf(database, closedChunks(newestOutcomes))
  return chunk !== null && expiredChunks([chunk], now) !== null
}

async function firstOf (database: Database, range: Range): Promise<Row | null> {
  const rows = database.store.scan('requests', range, { limit: 1 })[Symbol.asyncIterator]()
  const { done, value } = await rows.next()
  await rows.return?.()
  return done === true ? null : value
}
