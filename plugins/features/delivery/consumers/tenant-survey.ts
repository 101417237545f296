import type { Consumer } from '../../../../model/consumer.ts'
import type { TenantNode } from '../../../../storage/rows/catalog.ts'
import type { Lag } from './backlog.ts'
import { Reading, type Pending, type ReadingContext } from './reading.ts'
import type { Report } from './reports.ts'
import { TenantBacklog } from './tenant-backlog.ts'
import { WriteEffect } from './write-effect.ts'

export interface SurveyRange {
  /** Selects the consumers that the changes after this revision concern. Undefined selects all consumers. */
  since?: number | undefined
  /** The last revision to consider. The default is the newest one. */
  until?: number | undefined
}

/** How far a consumer is with the selected changes. */
export interface Progress {
  lag: Lag
  /** The rejection of the consumer is about the selected changes. */
  rejects: boolean
  /** Fields of the response. */
  marks?: Pick<Consumer, 'causedByWrite' | 'replaced'>
}

/** Determines the progress of consumers of one tenant. They share the reads of the history, and one budget. */
export class TenantSurvey {
  readonly #context: ReadingContext
  readonly #tenant: TenantNode
  readonly #range: SurveyRange & { lastRevision: number }
  readonly #end: Pending
  readonly #backlog: TenantBacklog
  /** These three find the first change before, among and after the selected ones. */
  readonly #earlier: TenantBacklog
  readonly #selected: TenantBacklog
  readonly #later: TenantBacklog
  /** By the data that a consumer reads. */
  readonly #effects = new Map<string, WriteEffect>()

  constructor (context: ReadingContext, tenant: TenantNode, range: SurveyRange & { lastRevision: number }) {
    const { until = Infinity, lastRevision } = range
    this.#context = context
    this.#tenant = tenant
    this.#range = range
    this.#end = { revision: Math.min(until, lastRevision), timestamp: context.database.timestamp }
    this.#backlog = new TenantBacklog(context, tenant, this.#end)
    this.#earlier = new TenantBacklog(context, tenant, { ...this.#end, revision: range.since ?? 0 }, 1)
    this.#selected = new TenantBacklog(context, tenant, this.#end, 1)
    this.#later = new TenantBacklog(context, tenant, { ...this.#end, revision: lastRevision }, 1)
  }

  /** Returns null if the selected changes do not concern the consumer. Pass the reports in the order of revisions. */
  async progressOf (report: Report & { revoked?: true }): Promise<Progress | null> {
    const { since, until = Infinity } = this.#range
    if (since === undefined) {
      const rejects = report.rejected !== undefined && report.rejected.revision <= until
      return { lag: await this.#backlog.after(report.revision, report), rejects }
    }
    if (!await this.concerns(report)) return null
    const progress = await this.#progressWith(report, since)
    // Without the history, the consumer could confirm a write that it has never used.
    const isInDoubt = this.#context.budget.isExceeded && progress.lag.count === 0
    return isInDoubt ? { lag: { count: 1, first: this.#end }, rejects: false } : progress
  }

  async concerns (report: Report): Promise<boolean> {
    const { since } = this.#range
    return since === undefined || (await this.#selected.after(since, report)).count > 0
  }

  /** Returns true if one of these revisions of a consumer had the values of the selected changes. */
  async hadValues (report: Report, revisions: number[]): Promise<boolean> {
    const first = revisions.find((revision) => revision >= this.#end.revision)
    return first !== undefined && await this.#effectFor(report, this.#range.since!).fateAt(first) === 'kept'
  }

  /** Returns true if a consumer lacks a change before the selected ones that is older than a timestamp. */
  async lacksChangeBefore (report: Report, timestamp: number): Promise<boolean> {
    const { first, isUnknown } = await this.#earlier.after(report.revision, report)
    return isUnknown !== true && first !== undefined && first.timestamp < timestamp
  }

  async #progressWith (report: Report & { revoked?: true }, since: number): Promise<Progress> {
    const lag = await this.#backlog.after(Math.max(report.revision, since), report)
    if (report.revoked) return { lag, rejects: false }
    const effect = this.#effectFor(report, since)
    if (await effect.isCauseFor(report)) return { lag, rejects: true, marks: { causedByWrite: true } }
    const fate = lag.count === 0 ? await effect.fateAt(report.revision) : 'kept'
    if (fate === 'replaced') return { lag, rejects: false, marks: { replaced: true } }
    return { lag: fate === 'restored' ? { count: 1, first: this.#end } : lag, rejects: false }
  }

  #effectFor (report: Report, since: number): WriteEffect {
    const key = JSON.stringify([report.inherit, report.collections])
    let effect = this.#effects.get(key)
    if (effect === undefined) {
      const reading = new Reading(this.#context, this.#tenant, report)
      effect = new WriteEffect(reading, { since, until: this.#end.revision }, () => this.#nextChangeFor(report))
      this.#effects.set(key, effect)
    }
    return effect
  }

  /** Returns the first revision after the selected changes that can concern a consumer. */
  async #nextChangeFor (report: Report): Promise<number> {
    const { first, isUnknown } = await this.#later.after(this.#end.revision, report)
    return isUnknown ? this.#end.revision + 1 : first?.revision ?? this.#range.lastRevision + 1
  }
}
