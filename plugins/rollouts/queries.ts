/* Asks for the verdict on the writes of a rollout, and words it for the record. */
import { count } from '../../lib/amounts.ts'
import { consumerName } from '../../model/consumer.ts'
import { isWithin } from '../../model/names.ts'
import type { ProposalEvent, ProposalRecord } from '../../model/proposal-record.ts'
import { hasStarted, isTrialStage, type Stage } from '../../model/rollout.ts'
import type { Verdict } from '../../model/verdict/types.ts'
import type { Catalog } from '../../storage/rows/catalog.ts'
import { scopeOf, type VerdictQuery } from '../consumers/inquiries.ts'

export type Judge = (owner: string, query: VerdictQuery) => Promise<Verdict>

/** Returns the stages whose overrides exist. */
export function ringStagesOf ({ rollout }: ProposalRecord): Stage[] {
  return rollout!.stages.filter((stage) => hasStarted(stage) && !isTrialStage(stage))
}

export function stageQuery (catalog: Catalog, { events }: ProposalRecord, stage: Stage): VerdictQuery {
  const { ring, rings, habits } = stage
  const started = events.findLast((event) => event.type === 'stage-started' && event.ring === ring)!
  return { ...queryFor(catalog, rings.map(({ id }) => id), started), habits, isLeased: true, consumersMin: 1 }
}

/** The verdict is about the changes of an event. */
export function queryFor (catalog: Catalog, tenants: number[], event: ProposalEvent): VerdictQuery {
  const write = { since: event.previous!, until: event.revision, writtenAt: event.timestamp }
  return { ...scopeOf(catalog, tenants), ...write, bakeMs: 0, watchedMs: 0 }
}

/** A stage in doubt does not pass (docs/decisions/0182). */
export function endsStage ({ result, cause }: Verdict): boolean {
  return result === 'bad' || cause === 'doubt'
}

/** Describes the first consumer behind a verdict. */
export function reasonOf (
  { suspects, summary }: Pick<Verdict, 'suspects' | 'summary'>, { tenants }: ProposalRecord
): string {
  const [first] = suspects.instances
  if (first === undefined) return summary
  // The readers of a rollout have rights for the names at its start.
  if (!tenants.some((tenant) => isWithin(first.tenant, tenant))) return 'a consumer in a renamed tenant: details are hidden'
  const more = suspects.count === 1 ? '' : ` and ${count(suspects.count - 1, 'other consumer')}`
  return `${consumerName(first)}${more}: ${first.problem}`
}
