/* Finds the rollouts that a freeze holds. */
import { isRolling, type ProposalRecord } from '../../../model/proposal-record.ts'
import { freezeText, type Freeze } from '../../../model/protection.ts'
import type { Database } from '../../../storage/database/database.ts'
import { readProposalContent } from '../../../storage/read/proposals.ts'
import { asOfNow, Guards } from '../../../storage/rows/guards.ts'
import { pauseCauseOf } from '../causes.ts'
import type { LeaderContext } from '../keeper.ts'
import { areRelated } from '../other-rollouts.ts'
import { operationOf, stepWrite } from '../step-writes.ts'
import { pauseFor } from './next-step.ts'

/** Returns a freeze that would refuse the last write of a rollout. */
export async function freezeOf (database: Database, record: ProposalRecord): Promise<Freeze | undefined> {
  const { catalog, settings: { protections, freezes = [] } } = database
  const related = freezes.filter((freeze) => areRelated([asOfNow(catalog, freeze).tenant], record.tenants))
  if (related.length === 0) return undefined
  const { changes } = await readProposalContent(database.store, record.id)
  const then = changes.map((change) => operationOf(change, undefined))
  const reach = await database.reachOf({ then }, Guards.of({ ...protections && { protections }, freezes: related }))
  return reach.freezes[0]
}

/**
 * Pauses the rollouts of a new freeze, and returns them. The leader would do that at its next look, but a wave that it
 * has planned before the freeze must not start after the response.
 */
export async function pauseFrozenRollouts (
  { database, propose }: Pick<LeaderContext, 'database' | 'propose'>, { tenant }: Freeze
): Promise<ProposalRecord[]> {
  const paused: ProposalRecord[] = []
  const related = [...database.proposals.active.values()].filter((record) => isRolling(record) && areRelated([tenant], record.tenants))
  for (const candidate of related) {
    const freeze = pauseCauseOf(candidate) === 'frozen' ? null : await freezeOf(database, candidate)
    if (freeze === undefined) continue
    for (;;) {
      const record = await database.betweenBatches(() => database.proposals.active.get(candidate.id))
      if (record === undefined || !isRolling(record)) break
      const isStopped = freeze === null || record.rollout!.isHeld === true || pauseCauseOf(record) === 'frozen'
      const outcome = isStopped ? null : await propose(stepWrite(record, { state: 'paused', event: pauseFor('frozen', freezeText(freeze)) }))
      if (outcome?.ok === false && outcome.code === 'PROPOSAL_CHANGED') continue
      paused.push(record)
      break
    }
  }
  return paused
}
