/* Relates the processes in the rosters to one write, as the input of the verdict. */
import { Slices } from '../../../../lib/pacing/slices.ts'
import type { Probe } from '../../../../model/consumer.ts'
import type { Process } from '../../../../model/verdict/types.ts'
import { ownerOf } from '../../../fairness/owner.ts'
import type { Presence } from './process-list.ts'
import { ReadBudget } from './read-budget.ts'
import type { ReadingContext } from './reading.ts'
import { withoutRefusal } from './reports.ts'
import { programOf } from './sighting.ts'
import { groupsOf } from './survey.ts'
import { TenantSurvey } from './tenant-survey.ts'

/** The changes after `since`, up to `until`. If both are equal, the consumers must have all changes so far. */
export interface JudgedWrite {
  since: number
  until: number
  /** The timestamp of the write. */
  writtenAt: number
  /** Selects the consumers that read this collection. */
  collection?: string | undefined
  /** A lease shows that the values are intact, so a later revision confirms them even if the history is trimmed. */
  isLeased?: boolean
}

/** A process that has lacked an earlier write for this time was already unwell. */
export const stuckMs = 60_000

/** @param writtenAt the time of the write on the clock of the rosters */
export async function processesOf (
  presences: Presence[], context: Omit<ReadingContext, 'budget'>, write: JudgedWrite, writtenAt: number
): Promise<Process[]> {
  const { database, tail: { lastRevision } } = context
  const { since, until, collection } = write
  const readers = presences.filter(({ report: { collections, spare } }) => (
    spare !== true && (collection === undefined || collections?.includes(collection) !== false)))
  const slices = new Slices()
  const processes: Process[] = []
  for (const group of groupsOf(readers, ({ report }) => report, lastRevision)) {
    const tenant = database.catalog.tenantById(group[0]!.report.tenants.at(-1)!)
    if (tenant === null) continue
    const range = { since: since < until ? since : undefined, until, lastRevision }
    const survey = new TenantSurvey({ ...context, budget: new ReadBudget() }, tenant, range)
    for (const presence of group) {
      if (slices.isOver) await slices.next()
      presence.report = withoutRefusal(presence.report)
      const { report, startedAt, reportedAt, end, revoked, sentTrial } = presence
      const { name, instance, revision } = report
      const rejected = revoked ? undefined : report.rejected
      const values = await valuesOf(presence, survey, write)
      if (values === null) continue
      const { probe } = presence
      // A workload that fails with one write can still lack an earlier one, or all after a restart of its controller.
      const isFailingWorkload = report.workload === true && probe?.state === 'unready'
      const isLate = values === 'late' && end === undefined && !isFailingWorkload
      const canBeStuck = isLate && startedAt < writtenAt - stuckMs && probe?.state !== 'starting'
      const isStuck = canBeStuck && await survey.lacksChangeBefore(report, write.writtenAt - stuckMs)
      // Its timeout can end after the write, although an earlier change has started it.
      const wasNeverReady = isLate && probe?.state === 'unready' && await survey.lacksChangeBefore(report, Infinity)
      const wasUnwell = isStuck || wasNeverReady || wasUnready(probe, writtenAt) ||
        (!revoked && wasRejecting(presence, since))
      const hadTrial = sentTrial !== undefined
      const hasCrashed = end?.how === 'lost' && end.at < writtenAt
      processes.push({
        tenant: tenant.name,
        name,
        instance,
        program: programOf(report),
        owner: ownerOf(database, report.identity),
        startedAt,
        reportedAt,
        end,
        // The rollout of a trial judges the readiness with it.
        probe: hadTrial ? undefined : probe,
        isJob: report.job,
        isWorkload: report.workload,
        values,
        wasUnwell,
        isOutdated: hasCrashed && (hadTrial || (since < until && await survey.lacksChangeBefore(report, Infinity))),
        failedLater: (end?.how === 'failed' && revision >= until && write.isLeased !== true) ||
          (hadTrial && end !== undefined && end.how !== 'missing' && end.at > writtenAt),
        revision,
        rejected,
        revoked,
      })
    }
  }
  return processes
}

/** Returns null if the write does not concern the process. */
async function valuesOf (
  { report, end, trail = [], revoked }: Presence, survey: TenantSurvey, { since, until, isLeased }: JudgedWrite
): Promise<Process['values'] | null> {
  if (end !== undefined && (report.rejected === undefined || revoked)) {
    return await survey.concerns(report) ? report.revision >= until ? 'applied' : 'late' : null
  }
  // A job gets no second chance with later values, so its failure counts against each write that it had.
  const hasFailedAsJob = report.job === true && end?.how === 'failed' && report.rejected!.revision >= until
  if (hasFailedAsJob) return await survey.concerns(report) ? 'rejected' : null
  const progress = await survey.progressOf(report)
  if (progress === null) return null
  if (progress.rejects) return 'rejected'
  // The later write may be bad only together with the staged values.
  if (isLeased === true && report.revision >= until) return report.rejected === undefined ? 'applied' : 'late'
  if (progress.marks?.replaced) return await survey.hadValues(report, trail) ? 'superseded' : 'skipped'
  if (progress.lag.count === 0) return 'applied'
  return report.revision < until && (report.rejected?.revision ?? 0) > since ? 'doubt' : 'late'
}

function wasUnready (probe: Probe | undefined, writtenAt: number): boolean {
  if (probe === undefined || probe.unreadyAt >= writtenAt) return false
  const hasRelapsedSince = (probe.relapsedAt ?? -Infinity) > writtenAt
  return (probe.state === 'unready' && !hasRelapsedSince) || probe.recoveredAt > writtenAt
}

function wasRejecting ({ report: { rejected, firstRejected = Infinity }, recovery }: Presence, since: number): boolean {
  if (rejected !== undefined && firstRejected <= since) return true
  return recovery !== undefined && recovery[0] <= since && since < recovery[1]
}
