/* Finds the rollouts that a freeze holds. */
import { areRelated } from '../../../../model/names.ts'
import { isRolling, operationOf, type ProposalRecord } from '../../../../model/proposal-record.ts'
import { freezeText, type Freeze } from '../../../../model/protection.ts'
import { pauseFor } from '../../../../model/rollout/reasons.ts'
import type { Database } from '../../../../storage/database/database.ts'
import { readProposalContent } from '../../../../storage/read/proposals.ts'
import { asOfNow, Guards } from '../../../../storage/rows/guards.ts'
import { pauseCauseOf } from '../../../../model/rollout/causes.ts'
import type { LeaderContext } from '../proposals/keeper.ts'
import { assertApplied, stepWrite } from '../proposals/step-writes.ts'

/** Returns a freeze that would refuse the last write of a rollout. */
export async function freezeOf (
  database: Database, record: ProposalRecord, freezes = database.settings.freezes ?? []
): Promise<Freeze | undefined> {
  const { catalog, settings: { protections } } = database
  // Most rollouts are far from each freeze, and need no read of their content.
  const related = freezes.filter((freeze) => {
    const { tenant } = asOfNow(catalog, freeze)
    return areRelated([tenant], record.tenants)
  })
  if (related.length === 0) return undefined

  const { changes } = await readProposalContent(database.store, record.id)
  const then = changes.map((change) => operationOf(change, undefined))
  const guards = Guards.of({ protections: protections ?? [], freezes: related })
  const reach = await database.reachOf({ then }, guards)
  return reach.freezes[0]
}

/** Returns the ids of the rollouts that the freeze of a tenant holds. */
export async function findFrozenRollouts (database: Database, freeze: Freeze): Promise<number[]> {
  const ids: number[] = []
  const rolling = [...database.proposals.active.values()].filter(isRolling)
  for (const record of rolling) {
    const holding = await freezeOf(database, record, [freeze])
    if (holding !== undefined) ids.push(record.id)
  }
  return ids
}

/**
 * Pauses a rollout for a new freeze. The leader would do that at its next look, but a wave that it
 * has planned before the freeze must not start after the response.
 *
 * @returns undefined if the rollout has ended
 */
export async function pauseForFreeze (
  { database, propose }: Pick<LeaderContext, 'database' | 'propose'>, id: number, freeze: Freeze
): Promise<ProposalRecord | undefined> {
  for (;;) {
    const record = await database.betweenBatches(() => database.proposals.active.get(id))
    if (record === undefined) return undefined
    const isStopped = record.rollout!.isHeld === true || pauseCauseOf(record) === 'frozen'
    if (isStopped) return record

    const event = pauseFor('frozen', freezeText(freeze))
    const outcome = await propose(stepWrite(record, { state: 'paused', event }))
    // Another step came first, so the pause needs the new version of the record.
    if (!outcome.ok && outcome.code === 'PROPOSAL_CHANGED') continue
    assertApplied(outcome)
    return record
  }
}
