import { consumerStates, type Consumer, type ConsumerList } from '../../model/consumer.ts'
import { Slices } from '../../model/slices.ts'
import type { Catalog, TenantNode } from '../../storage/rows/catalog.ts'
import type { Source } from '../feed/source.ts'
import { Backlog, lagMax, type Pending } from './backlog.ts'
import { isSilent, keyOf, type AgedReport } from './reports.ts'

export interface Survey {
  catalog: Catalog
  /** Returns the feed that a consumer of this tenant follows. */
  sourceOf: (tenant: TenantNode, inherit: boolean) => Pick<Source, 'read'>
  /** Selects the consumers that the changes after this revision concern. Undefined selects all consumers. */
  since: number | undefined
  /** The last revision to consider, with its time. */
  end: Pending
}

/** Combines the reports of all nodes, and determines the state of each consumer. Problems come first. */
export async function surveyConsumers (
  reports: AgedReport[], { catalog, sourceOf, since, end }: Survey
): Promise<Pick<ConsumerList, 'consumers' | 'counts'>> {
  const slices = new Slices()
  const now = Date.now()
  const consumers: Consumer[] = []
  for (const group of groupsOf(reports)) {
    const { tenants, inherit, collections } = group[0]!
    const tenant = catalog.tenantById(tenants.at(-1)!)
    if (tenant === null) continue
    const backlog = new Backlog(sourceOf(tenant, inherit), collections, end)
    if (since !== undefined && (await backlog.after(since)).length === 0) continue
    for (const report of group) {
      if (slices.isOver) await slices.next()
      const pending = await backlog.after(Math.max(report.revision, since ?? 0))
      consumers.push(consumerOf(report, tenant.name, pending, since, now))
    }
  }
  const counts = { rejected: 0, late: 0, silent: 0, current: 0 }
  for (const { state } of consumers) counts[state]++
  return { consumers: consumers.sort(byStateAndName), counts }
}

/** Returns the newest report of each running consumer. A group reads the same data, and is sorted by revision. */
function groupsOf (reports: AgedReport[]): AgedReport[][] {
  const newest = new Map(reports.sort((a, b) => b.ageMs - a.ageMs).map((report) => [keyOf(report), report]))
  const groups = new Map<string, AgedReport[]>()
  for (const report of [...newest.values()].sort((a, b) => a.revision - b.revision)) {
    // A consumer that ends because of a write must still be able to report the reason.
    if (report.stopped === true && (report.rejected === undefined || isSilent(report))) continue
    const key = JSON.stringify([report.tenants.at(-1), report.inherit, report.collections])
    if (groups.has(key)) groups.get(key)!.push(report)
    else groups.set(key, [report])
  }
  return [...groups.values()]
}

function consumerOf (
  report: AgedReport, tenant: string, pending: Pending[], since: number | undefined, now: number
): Consumer {
  const { name, instance, identity, revision, collections, inherit, rejected, ageMs } = report
  // The rejection of an earlier write says nothing about a later one.
  const hasRejected = rejected !== undefined && rejected.revision > (since ?? -1)
  return {
    tenant,
    name,
    instance,
    ...(identity !== undefined && { identity }),
    state: isSilent(report) ? 'silent' : hasRejected ? 'rejected' : pending.length > 0 ? 'late' : 'current',
    revision,
    lag: Math.min(pending.length, lagMax),
    lagSeconds: Math.max(0, Math.floor((now - (pending[0]?.timestamp ?? now)) / 1000)),
    reportedAt: new Date(now - ageMs).toISOString(),
    ...(collections !== undefined && { collections }),
    inherit,
    ...(rejected !== undefined && { rejected }),
  }
}

function byStateAndName (a: Consumer, b: Consumer): number {
  const compare = (x: string, y: string): number => x < y ? -1 : Number(x > y)
  return consumerStates.indexOf(a.state) - consumerStates.indexOf(b.state) ||
    compare(a.tenant, b.tenant) || compare(a.name, b.name) || compare(a.instance, b.instance)
}
