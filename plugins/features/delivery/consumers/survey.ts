import {
  conditionOf, conditions, countConditions, type Consumer, type ConsumerList, type ConsumerState,
} from '../../../../model/consumer.ts'
import { Slices } from '../../../../lib/pacing/slices.ts'
import { rolloutsIn } from '../../../../model/trial.ts'
import type { TenantNode } from '../../../../storage/rows/catalog.ts'
import { lagMax } from './backlog.ts'
import { ReadBudget } from './read-budget.ts'
import type { ReadingContext } from './reading.ts'
import { isSilent, keyOf, silenceMsOf, withoutRefusal, type AgedReport, type Report } from './reports.ts'
import { programOf, withoutAnonymousPast } from './sighting.ts'
import { TenantSurvey, type Progress, type SurveyRange } from './tenant-survey.ts'

/** Consumers that are further behind have their own budget, so that they cannot use up that of the others. */
const recentRevisionsMax = 20_000

/** Combines the reports of all nodes, and determines the state of each consumer. Problems come first. */
export async function surveyConsumers (
  reports: AgedReport[], context: Omit<ReadingContext, 'budget'>, range: SurveyRange
): Promise<Pick<ConsumerList, 'consumers' | 'counts' | 'conditions'>> {
  const { database, tail: { lastRevision } } = context
  const slices = new Slices()
  const now = Date.now()
  const consumers: Consumer[] = []
  for (const group of groupsOf(listed(reports, range), (report) => report, lastRevision)) {
    const tenant = database.catalog.tenantById(group[0]!.tenants.at(-1)!)
    if (tenant === null) continue
    const survey = new TenantSurvey({ ...context, budget: new ReadBudget() }, tenant, { ...range, lastRevision })
    for (const report of group) {
      if (slices.isOver) await slices.next()
      const progress = await survey.progressOf(range.since === undefined ? report : withoutRefusal(report))
      if (progress === null || isJobWithoutWrite(report, progress, range)) continue
      // No write can be late for a spare, a consumer that has failed before it, or a job, whose next run gets it.
      const needsWrite = !report.job && !report.spare && !hasFailedBefore(report, range.since)
      if (!needsWrite) progress.lag = { count: 0, first: undefined }
      consumers.push(consumerOf(report, tenant, progress, now))
    }
  }
  const counts = { rejected: 0, late: 0, silent: 0, current: 0, failed: 0 }
  for (const { state } of consumers) counts[state]++
  return { consumers: consumers.sort(byConditionAndName), counts, conditions: countConditions(consumers) }
}

/** A group has either the recent or the other reports of one tenant, and is sorted by revision. */
export function groupsOf<Item> (items: Item[], reportOf: (item: Item) => Report, lastRevision: number): Item[][] {
  const groups = new Map<string, Item[]>()
  for (const item of items.sort((a, b) => reportOf(a).revision - reportOf(b).revision)) {
    const { tenants, revision } = reportOf(item)
    const key = `${tenants.at(-1)} ${revision >= lastRevision - recentRevisionsMax}`
    if (groups.has(key)) groups.get(key)!.push(item)
    else groups.set(key, [item])
  }
  return [...groups.values()]
}

/** Returns the newest report of each listed consumer. */
function listed (reports: AgedReport[], { since, until }: SurveyRange): AgedReport[] {
  const newest = new Map(reports.sort((a, b) => b.ageMs - a.ageMs).map((report) => [keyOf(report), report]))
  const selectsWrite = since !== undefined || until !== undefined
  const isHiddenSpare = (report: Report): boolean => report.spare === true && (selectsWrite || isIdle(report))
  const present = withoutAnonymousPast([...newest.values()], (report) => report)
    .filter((report) => !hasLeft(report) && !isHiddenSpare(report))
  if (!present.some((report) => hasFailedBefore(report, since ?? until))) return present
  // The `--wait` of older releases would wait for an instance that has failed before the write, and has been replaced.
  const running = new Set(present.filter((report) => !report.stopped && !isSilent(report)).map(programOf))
  return present.filter((report) => !hasFailedBefore(report, since ?? until) || !running.has(programOf(report)))
}

function isIdle ({ trial, rejected, readiness }: Report): boolean {
  return trial === undefined && rejected === undefined && (readiness?.state ?? 'ready') === 'ready'
}

/** The `--wait` of older releases must neither wait for such a job, nor take it for a confirmation. */
function isJobWithoutWrite ({ job }: Report, { lag, rejects }: Progress, { since, until }: SurveyRange): boolean {
  const selectsWrite = since !== undefined || until !== undefined
  return job === true && selectsWrite && lag.count > 0 && !rejects
}

function hasFailedBefore ({ failed, rejected }: Report, revision: number | undefined): boolean {
  return failed === true && revision !== undefined && rejected!.revision <= revision
}

function hasLeft (report: AgedReport): boolean {
  if (report.stopped !== true || report.failed === true) return false
  // A consumer that ends because of a write must still be able to report the reason.
  return report.rejected === undefined || isSilent(report)
}

function stateOf (report: AgedReport, { lag, rejects }: Progress): ConsumerState {
  if (report.failed === true && report.revoked !== true) return 'failed'
  if (isSilent(report)) return 'silent'
  if (rejects) return 'rejected'
  return lag.count > 0 ? 'late' : 'current'
}

function consumerOf (report: AgedReport, tenant: TenantNode, progress: Progress, now: number): Consumer {
  const { name, instance, identity, revision, collections, inherit, rejected, revoked, ageMs } = report
  const { lag, marks } = progress
  const state = stateOf(report, progress)
  return {
    tenant: tenant.name,
    tenantId: String(tenant.id),
    name,
    instance,
    ...(identity !== undefined && { identity }),
    state,
    revision,
    lag: Math.min(lag.count, lagMax),
    lagSeconds: Math.max(0, Math.floor((now - (lag.first?.timestamp ?? now)) / 1000)),
    reportedAt: new Date(now - ageMs).toISOString(),
    ageSeconds: ageMs / 1000,
    ...(state === 'silent' && !revoked && { silentSeconds: silenceMsOf(report) / 1000 }),
    ...(report.trial !== undefined && { trials: rolloutsIn(report.trial) }),
    ...(collections !== undefined && { collections }),
    inherit,
    ...(report.readiness !== undefined && { readiness: report.readiness }),
    ...(report.requests !== undefined && { requests: report.requests }),
    ...(report.job === true && { job: true }),
    ...(report.keepsSealed !== undefined && { keepsSealed: report.keepsSealed }),
    ...(report.workload === true && { workload: true }),
    ...(report.spare === true && { spare: true }),
    ...(revoked ? { revoked } : rejected !== undefined && { rejected }),
    ...marks,
  }
}

function byConditionAndName (a: Consumer, b: Consumer): number {
  const compare = (x: string, y: string): number => x < y ? -1 : Number(x > y)
  return conditions.indexOf(conditionOf(a)) - conditions.indexOf(conditionOf(b)) ||
    compare(a.tenant, b.tenant) || compare(a.name, b.name) || compare(a.instance, b.instance)
}
