import { randomUUID } from 'node:crypto'
import { ProcessList, graceMs, returnMs } from './process-list.ts'
import { Recorder, type Progress } from './recorder.ts'
import type { AgedReport, Gap, Reports } from './reports.ts'
import type { Deltas, Rosters, Versions } from './rosters.ts'
import { processKeyOf, type Roster } from './sighting.ts'

export interface ExchangeContext {
  /** The id changes if the node has lost its data, and learns this while it joins. */
  nodeId: () => string
  reports: Reports
  rosters: Rosters
  /** The names of the members, by their ids. */
  members: () => Map<string, string>
  /** @throws Error if the node does not respond */
  ask: (node: string, query: Query | number) => Promise<unknown>
  now: () => number
}

/** `tenant` is an id, and includes the descendants. 0 selects all tenants. */
export interface Query {
  versions: Versions
  tenant: number
  wants: 'reports' | 'progress' | 'rosters'
}

interface Answer extends Deltas {
  /** The id of the roster that the node writes. */
  roster: string
  reports: AgedReport[]
  progress: Progress[]
  gaps: Gap[]
}

/** Releases up to 0.3.0 ask with only the id of a tenant, and answer all queries in this form. */
interface OldAnswer {
  reports: AgedReport[]
  /** The time until the consumers of the node have returned from its restart. */
  incompleteMs: number
  gaps?: Gap[]
  streams?: { open: string[], ended: Array<{ key: string, ageMs: number, isLost: boolean }> }
}

/** The answers of all nodes. Nodes appear with their names. */
export interface Census {
  processList: ProcessList
  reports: AgedReport[]
  /** The nodes that do not respond, and whose processes are unknown. */
  unknown: string[]
  /** The nodes that have restarted without knowing whom to expect, with the time that their consumers still have. */
  restarted: Map<string, number>
  full: Map<string, Gap[]>
}

/** Answers the queries of other nodes about consumers, and asks them. */
export class Exchange {
  readonly recorder: Recorder
  readonly #context: ExchangeContext
  /** For each node of an older release, the roster that this node keeps in its place. */
  readonly #proxies = new Map<string, Recorder>()

  /** @param lacksPast the node has started with data, but without the rosters of its earlier runs */
  constructor (context: ExchangeContext, lacksPast: boolean) {
    const { rosters, now } = context
    const node = context.nodeId()
    const bornAt = Math.max(now(), ...rosters.all.filter((each) => each.node === node).map((each) => each.bornAt + 1))
    this.#context = context
    this.recorder = new Recorder(rosters, { id: randomUUID(), node, bornAt, lacksPast }, now)
  }

  answer (query: Query | number): Answer | OldAnswer {
    const { reports, rosters, nodeId } = this.#context
    this.recorder.roster.node = nodeId()
    if (typeof query === 'number') return { reports: reports.list(query), incompleteMs: this.#ownReturnMs(query), gaps: reports.gaps(query) }
    const { versions, tenant, wants } = query
    this.recorder.sweep()
    const progress = wants === 'progress' ? this.recorder.progress(tenant) : []
    return {
      roster: this.recorder.roster.id,
      progress,
      reports: wants === 'reports' ? reports.list(tenant) : [],
      gaps: wants === 'rosters' ? [] : reports.gaps(tenant),
      ...rosters.deltas(versions),
    }
  }

  /** Asks some nodes, by default all. Those that are not asked count as not responding. */
  async census (tenant: number, wants: Query['wants'], nodes?: string[]): Promise<Census> {
    const { members, nodeId, rosters, now } = this.#context
    const names = new Map([[nodeId(), ''], ...members()])
    const answers = await Promise.all((nodes ?? [...names.keys()]).map(async (node) => ({
      node, name: names.get(node) || node, answer: await this.#pull(node, tenant, wants).catch(() => null),
    })))
    const responding = new Set(answers.flatMap(({ answer }) => rosters.get(answer?.roster ?? '') ?? []))
    const processList = new ProcessList(rosters, responding, (node) => names.has(node), now())
    const census: Census = { processList, reports: [], unknown: [], restarted: new Map(), full: new Map() }
    for (const { node, name, answer } of answers) {
      if (answer === null) {
        if (!rosters.all.some((roster) => roster.node === node)) census.unknown.push(name)
        continue
      }
      processList.addProgress(answer.progress, answer.offsetMs)
      census.reports = census.reports.concat(answer.reports)
      census.full.set(name, answer.gaps)
      const blindMs = answer.blindMs ?? this.blindMsOf(rosters.get(answer.roster)!)
      if (blindMs > 0) census.restarted.set(name, blindMs)
    }
    return census
  }

  /** Returns the time for which a run of a node can lack consumers that no roster names. */
  blindMsOf ({ node, bornAt, lacksPast }: Roster): number {
    const { rosters, now } = this.#context
    const hasPast = !lacksPast || rosters.all.some((each) => each.node === node && each.bornAt < bornAt)
    return hasPast ? 0 : Math.max(0, bornAt + returnMs - now())
  }

  async #pull (node: string, tenant: number, wants: Query['wants']): Promise<Pulled> {
    const { ask, rosters, now } = this.#context
    for (;;) {
      const answer = await ask(node, { versions: rosters.versions, tenant, wants }) as Answer | OldAnswer
      if (!('deltas' in answer)) return await this.#pullOld(node, tenant)
      const offsetMs = node === this.#context.nodeId() ? 0 : now() - answer.now
      rosters.merge(answer.deltas, offsetMs)
      if (!answer.hasMore) return { ...answer, offsetMs }
    }
  }

  async #pullOld (node: string, tenant: number): Promise<Pulled> {
    const { ask, rosters, now } = this.#context
    const { reports, incompleteMs, gaps = [], streams } = await ask(node, tenant) as OldAnswer
    const proxy = this.#proxies.get(node) ??
      new Recorder(rosters, { id: randomUUID(), node, bornAt: 0, lacksPast: false }, now)
    this.#proxies.set(node, proxy)
    const open = new Set(streams?.open)
    const cuts = new Map(streams?.ended.filter(({ isLost }) => isLost).map(({ key, ageMs }) => [key, now() - ageMs]))
    for (const { ageMs, revoked, ...report } of reports) {
      const [key, owner, at] = [processKeyOf(report), report.identity ?? '', now() - ageMs]
      // The age of one report varies with the delay of the answer.
      const known = rosters.sighting(proxy.roster, key)
      const isKnown = known?.endedAt !== undefined && at < known.reportedAt + 500
      if (!isKnown || known.report!.stopped !== report.stopped || known.report!.revision !== report.revision) {
        proxy.report(report, owner, () => revoked !== true, Math.max(at, known?.reportedAt ?? 0))
      }
      const stream = open.has(key) ? 'open' : cuts.has(key) ? 'cut' : 'closed'
      proxy.setStream(key, report.tenants, owner, stream, cuts.get(key) ?? now() - graceMs)
    }
    proxy.sweep(tenant)
    const progress = proxy.progress(tenant)
    return { roster: proxy.roster.id, reports, progress, gaps, offsetMs: 0, blindMs: incompleteMs }
  }

  /** An older node has no rosters. Rosters that were heard lately count as responding. */
  #ownReturnMs (tenant: number): number {
    const { rosters, nodeId, now } = this.#context
    const responding = rosters.all.filter((each) => rosters.closedAt(each) === undefined && each.heardAt > now() - 3000)
    const missing = new ProcessList(rosters, new Set([...responding, this.recorder.roster]), () => true, now())
      .missing((tenants) => tenant === 0 || tenants.includes(tenant))
    const own = missing.filter(({ missingWith }) => missingWith.node === nodeId())
    const blindMs = this.blindMsOf(this.recorder.roster)
    return own.reduce((longest, { awaitedUntil }) => Math.max(longest, awaitedUntil - now()), blindMs)
  }
}

type Pulled = Pick<Answer, 'roster' | 'reports' | 'progress' | 'gaps'> & { offsetMs: number, blindMs?: number }
