import { consumerStates, type Consumer, type ConsumerList, type ConsumerState } from '../../model/consumer.ts'
import { Slices } from '../../model/slices.ts'
import type { TenantNode } from '../../storage/rows/catalog.ts'
import { Backlog, lagMax, type Pending } from './backlog.ts'
import { Reading, type ReadingContext } from './reading.ts'
import { isSilent, keyOf, type AgedReport } from './reports.ts'
import { WriteEffect } from './write-effect.ts'

export interface SurveyRange {
  /** Selects the consumers that the changes after this revision concern. Undefined selects all consumers. */
  since?: number | undefined
  /** The last revision to consider. The default is the newest one. */
  until?: number | undefined
}

/** How far a consumer is with the selected changes. */
interface Progress {
  pending: Pending[]
  /** The rejection of the consumer is about the selected changes. */
  rejects: boolean
  /** Fields of the response. */
  marks?: Pick<Consumer, 'causedByWrite' | 'replaced'>
}

/** Combines the reports of all nodes, and determines the state of each consumer. Problems come first. */
export async function surveyConsumers (
  reports: AgedReport[], context: ReadingContext, { since, until = Infinity }: SurveyRange
): Promise<Pick<ConsumerList, 'consumers' | 'counts'>> {
  const { database, tail: { lastRevision } } = context
  const end = { revision: Math.min(until, lastRevision), timestamp: database.timestamp }
  const slices = new Slices()
  const now = Date.now()
  const consumers: Consumer[] = []
  for (const group of groupsOf(reports)) {
    const tenant = database.catalog.tenantById(group[0]!.tenants.at(-1)!)
    if (tenant === null) continue
    const reading = new Reading(context, tenant, group[0]!)
    const backlog = new Backlog(reading, end)
    if (since !== undefined && (await backlog.after(since)).length === 0) continue
    const effect = since === undefined ? null : new WriteEffect(reading, { since, until: end.revision }, lastRevision)
    for (const report of group) {
      if (slices.isOver) await slices.next()
      const pending = await backlog.after(Math.max(report.revision, since ?? 0))
      const progress = effect === null
        ? progressUntil(report, pending, until)
        : await progressWith(report, pending, effect, end)
      consumers.push(consumerOf(report, tenant, progress, now))
    }
  }
  const counts = { rejected: 0, late: 0, silent: 0, current: 0, failed: 0 }
  for (const { state } of consumers) counts[state]++
  return { consumers: consumers.sort(byStateAndName), counts }
}

/** Returns the newest report of each listed consumer. A group reads the same data, and is sorted by revision. */
function groupsOf (reports: AgedReport[]): AgedReport[][] {
  const newest = new Map(reports.sort((a, b) => b.ageMs - a.ageMs).map((report) => [keyOf(report), report]))
  const groups = new Map<string, AgedReport[]>()
  for (const report of [...newest.values()].sort((a, b) => a.revision - b.revision)) {
    if (hasLeft(report)) continue
    const key = JSON.stringify([report.tenants.at(-1), report.inherit, report.collections])
    if (groups.has(key)) groups.get(key)!.push(report)
    else groups.set(key, [report])
  }
  return [...groups.values()]
}

function hasLeft (report: AgedReport): boolean {
  if (report.stopped !== true || report.failed === true) return false
  // A consumer that ends because of a write must still be able to report the reason.
  return report.rejected === undefined || isSilent(report)
}

function progressUntil ({ rejected }: AgedReport, pending: Pending[], until: number): Progress {
  return { pending, rejects: rejected !== undefined && rejected.revision <= until }
}

async function progressWith (
  report: AgedReport, pending: Pending[], effect: WriteEffect, end: Pending
): Promise<Progress> {
  if (report.revoked) return { pending, rejects: false }
  if (await effect.isCauseFor(report)) return { pending, rejects: true, marks: { causedByWrite: true } }
  const fate = pending.length === 0 ? await effect.fateAt(report.revision) : 'kept'
  if (fate === 'replaced') return { pending, rejects: false, marks: { replaced: true } }
  return { pending: fate === 'restored' ? [end] : pending, rejects: false }
}

function stateOf (report: AgedReport, { pending, rejects }: Progress): ConsumerState {
  if (report.failed === true && report.revoked !== true) return 'failed'
  if (isSilent(report)) return 'silent'
  if (rejects) return 'rejected'
  return pending.length > 0 ? 'late' : 'current'
}

function consumerOf (report: AgedReport, tenant: TenantNode, progress: Progress, now: number): Consumer {
  const { name, instance, identity, revision, collections, inherit, rejected, revoked, ageMs } = report
  const { pending, marks } = progress
  return {
    tenant: tenant.name,
    tenantId: String(tenant.id),
    name,
    instance,
    ...(identity !== undefined && { identity }),
    state: stateOf(report, progress),
    revision,
    lag: Math.min(pending.length, lagMax),
    lagSeconds: Math.max(0, Math.floor((now - (pending[0]?.timestamp ?? now)) / 1000)),
    reportedAt: new Date(now - ageMs).toISOString(),
    ageSeconds: ageMs / 1000,
    ...(collections !== undefined && { collections }),
    inherit,
    ...(revoked ? { revoked } : rejected !== undefined && { rejected }),
    ...marks,
  }
}

function byStateAndName (a: Consumer, b: Consumer): number {
  const compare = (x: string, y: string): number => x < y ? -1 : Number(x > y)
  return consumerStates.indexOf(a.state) - consumerStates.indexOf(b.state) ||
    compare(a.tenant, b.tenant) || compare(a.name, b.name) || compare(a.instance, b.instance)
}
