import { gapsOf, type ConsumerList } from '../../../../model/consumer.ts'
import type { FailingPrograms } from '../../../../model/failing-program.ts'
import { judge } from '../../../../model/verdict/judge.ts'
import type { Rules, Verdict } from '../../../../model/verdict/types.ts'
import type { Catalog } from '../../../../storage/rows/catalog.ts'
import type { Census, Exchange } from './exchange.ts'
import { processesOf, type JudgedWrite } from './facts.ts'
import { Failures } from './failures.ts'
import { membersOf, type Members } from './members.ts'
import type { ReadingContext } from './reading.ts'
import { keyOf, type Report } from './reports.ts'
import { surveyConsumers } from './survey.ts'
import type { SurveyRange } from './tenant-survey.ts'

export interface Scope {
  /** Id of a tenant, which includes its descendants. 0 selects all tenants. */
  tenant: number
  /** Selects some of these tenants by their id. */
  includes?: (tenant: number) => boolean
}

export type ConsumerQuery = Scope & SurveyRange

export interface VerdictQuery extends Scope, JudgedWrite, Rules {
  /** Asks no other node, so only a rejection in the result is reliable. */
  isLocal?: boolean
}

interface InquiryContext {
  exchange: Exchange
  reading: Omit<ReadingContext, 'budget'>
  nodeId: () => string
  members: () => Map<string, string>
  now: () => number
  /** Returns the time of a write on the clock `now`. */
  timeOf: (write: JudgedWrite) => number
}

type Completeness = Pick<ConsumerList, 'unreachable' | 'restarted' | 'full' | 'incompleteSeconds'>

/** Returns the scope of some tenants and their descendants. */
export function scopeOf (catalog: Catalog, tenants: number[]): Required<Scope> {
  const ids = new Set(tenants)
  const [first = [], ...others] = tenants.map((id) => catalog.tenantById(id)?.path ?? [id])
  return {
    tenant: first.findLast((id) => others.every((path) => path.includes(id))) ?? 0,
    includes: (id) => catalog.tenantById(id)?.path.some((each) => ids.has(each)) === true,
  }
}

/** Makes lists of consumers and verdicts from the answers of all nodes. */
export class Inquiries {
  readonly #context: InquiryContext
  readonly #failures: Failures

  constructor (context: InquiryContext) {
    this.#context = context
    this.#failures = new Failures(context.reading, ({ revision, timestamp }) => (
      context.timeOf({ since: revision - 1, until: revision, writtenAt: timestamp })))
  }

  async list (query: ConsumerQuery): Promise<ConsumerList> {
    const { exchange, reading, members, now } = this.#context
    const census = await exchange.census(query.tenant, 'reports')
    const { processList, unknown, restarted } = census
    const isSelected = selectorOf(query)
    const reports = census.reports.filter(({ tenants }) => isSelected(tenants))
    const time = now()
    for (const report of reports) {
      const cut = report.stopped ? undefined : processList.cutOf(report.streamKey ?? '', time - report.ageMs)
      if (cut !== undefined && cut.awaitedUntil < time) report.lostMs = time - cut.awaitedUntil
    }
    const names = members()
    let answered: Set<string> | undefined
    const isAnswered = (report: Report): boolean => (answered ??= new Set(reports.map(keyOf))).has(keyOf(report))
    for (const { missingWith, awaitedUntil } of processList.missing(isSelected, isAnswered)) {
      const name = names.get(missingWith.node) || missingWith.node
      const remainingMs = Math.max(restarted.get(name) ?? 0, awaitedUntil - time)
      if (processList.isClosed(missingWith)) restarted.set(name, remainingMs)
      else if (!unknown.includes(name)) unknown.push(name)
    }
    return { ...await surveyConsumers(reports, reading, query), ...completenessOf(census, query), busy: [] }
  }

  async judge (query: VerdictQuery): Promise<Verdict> {
    const { exchange, reading, nodeId, now, timeOf } = this.#context
    const writtenAt = timeOf(query)
    const census = await exchange.census(query.tenant, 'progress', query.isLocal ? [nodeId()] : undefined)
    const time = now()
    const presences = await census.processList.list(selectorOf(query))
    const processes = await processesOf(presences, reading, query, writtenAt)
    return judge({
      now: time,
      writtenAt,
      isRepeat: query.since === query.until,
      processes,
      gaps: gapsOf(completenessOf(census, query)),
      isReturning: census.restarted.size > 0,
    }, query)
  }

  async failing (scope: Scope): Promise<FailingPrograms> {
    const { exchange, now } = this.#context
    const census = await exchange.census(scope.tenant, 'progress')
    const moment = { now: now(), gaps: gapsOf(completenessOf(census, scope)) }
    return await this.#failures.find(await census.processList.list(selectorOf(scope)), moment)
  }

  async members (scope: Scope): Promise<Members> {
    const { exchange, reading, now } = this.#context
    const census = await exchange.census(scope.tenant, 'progress')
    const time = now()
    const members = await membersOf(await census.processList.list(selectorOf(scope), true), reading)
    return { now: time, members, gaps: gapsOf(completenessOf(census, scope)), isReturning: census.restarted.size > 0 }
  }
}

function selectorOf ({ tenant, includes = () => true }: Scope): (tenants: number[]) => boolean {
  const known = new Map<number, boolean>()
  return (tenants) => {
    const id = tenants.at(-1)!
    if (!known.has(id)) known.set(id, (tenant === 0 || tenants.includes(tenant)) && includes(id))
    return known.get(id)!
  }
}

function completenessOf ({ unknown, restarted, full }: Census, { includes = () => true }: Scope): Completeness {
  const gaps = [...full].flatMap(([name, all]) => all.map((gap) => ({ name, ...gap })))
    .filter(({ tenant }) => includes(tenant))
  const longestMs = [...gaps.map(({ remainingMs }) => remainingMs), ...restarted.values()]
    .reduce((longest, ms) => Math.max(longest, ms), 0)
  return {
    unreachable: unknown.sort(),
    restarted: [...restarted.keys()].sort(),
    full: [...new Set(gaps.map(({ name }) => name))].sort(),
    incompleteSeconds: Math.ceil(longestMs / 1000),
  }
}
