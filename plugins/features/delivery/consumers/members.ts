/* Describes the processes in the rosters for the choice of canaries. */
import { Slices } from '../../../../lib/pacing/slices.ts'
import { refusedParts } from '../../../../model/trial.ts'
import type { Served } from '../../../../model/traffic/counts.ts'
import type { Facts, Process } from '../../../../model/verdict/types.ts'
import { ownerOf } from '../../../fairness/owner.ts'
import type { Presence } from './process-list.ts'
import { stuckMs } from './facts.ts'
import { ReadBudget } from './read-budget.ts'
import type { ReadingContext } from './reading.ts'
import { unpackServed } from './request-history.ts'
import { programOf } from './sighting.ts'
import { groupsOf } from './survey.ts'
import { TenantSurvey } from './tenant-survey.ts'

/** A process, without relation to a write. With `wasUnwell`, it is unready, or lacks or rejects committed values. */
export interface Member extends Process, Pick<Presence, 'pick' | 'sentTrial' | 'trialAt' | 'isOpening' | 'lacksStream'> {
  /** See `processKey`. */
  key: string
  /** Undefined unless it runs, and has lately reported counters. */
  served?: Served | undefined
  tenantId: number
  trialEndedAt?: number | undefined
  inherit: boolean
  collections: string[] | undefined
  keepsSealed?: string[] | undefined
  /** The id of the trial that it has confirmed. */
  trial: string | undefined
  /** The parts of a trial that it rejects. */
  refused: string[]
}

export interface Members extends Pick<Facts, 'now' | 'gaps' | 'isReturning'> {
  members: Member[]
}

export async function membersOf (presences: Presence[], context: Omit<ReadingContext, 'budget'>): Promise<Member[]> {
  const { database, tail: { lastRevision } } = context
  const stuckBefore = Date.now() - stuckMs
  const slices = new Slices()
  const members: Member[] = []
  for (const group of groupsOf(presences, ({ report }) => report, lastRevision)) {
    const tenant = database.catalog.tenantById(group[0]!.report.tenants.at(-1)!)
    if (tenant === null) continue
    const survey = new TenantSurvey({ ...context, budget: new ReadBudget() }, tenant, { lastRevision })
    for (const presence of group) {
      if (slices.isOver) await slices.next()
      const { report, startedAt, reportedAt, end, revoked, pick, sentTrial, trialAt, isOpening, lacksStream } = presence
      const { name, instance, revision, rejected, inherit, collections, trial } = report
      const refused = refusedParts(report)
      const readiness = presence.probe?.state
      const canBeStuck = end === undefined && revision < lastRevision && startedAt < stuckBefore && readiness !== 'starting'
      const lacking = canBeStuck ? (await survey.progressOf(report))!.lag.first : undefined
      const rejectsCommitted = rejected !== undefined && refused.length === 0
      members.push({
        key: presence.key,
        served: end === undefined ? presence.served && unpackServed(presence.served) : undefined,
        tenant: tenant.name,
        tenantId: tenant.id,
        name,
        instance,
        program: programOf(report),
        owner: ownerOf(database, report.identity),
        startedAt,
        reportedAt,
        end,
        probe: presence.probe,
        isJob: report.job,
        isWorkload: report.workload,
        isSpare: report.spare,
        values: 'applied',
        wasUnwell: rejectsCommitted || readiness === 'unready' || (lacking?.timestamp ?? Infinity) < stuckBefore,
        revision,
        rejected,
        revoked,
        inherit,
        collections,
        keepsSealed: report.keepsSealed,
        pick: report.workload === true ? undefined : pick,
        trial,
        refused,
        // A process that hangs does not learn of the end of its trial.
        sentTrial: sentTrial ?? (end && trial),
        trialAt,
        trialEndedAt: presence.trialEndedAt,
        isOpening,
        lacksStream,
      })
    }
  }
  return members
}
