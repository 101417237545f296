import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { repeat } from '../../../../lib/periodic.ts'
import type { ConsumerList } from '../../../../model/consumer.ts'
import type { FailingPrograms } from '../../../../model/failing-program.ts'
import type { Verdict } from '../../../../model/verdict/types.ts'
import { FairSemaphore } from '../../../fairness/fair-semaphore.ts'
import { Exchange, type Query } from './exchange.ts'
import type { JudgedWrite } from './facts.ts'
import { Inquiries, type ConsumerQuery, type Scope, type VerdictQuery } from './inquiries.ts'
import type { Members } from './members.ts'
import { consumerMetrics, failureMetrics } from './metrics.ts'
import type { Recorder } from './recorder.ts'
import { Reports, type Report } from './reports.ts'
import { RevisionTimes } from './revision-times.ts'
import { RosterFile } from './roster-file.ts'
import { Rosters } from './rosters.ts'
import { isReporting } from './sighting.ts'

declare module 'fastify' {
  interface FastifyInstance {
    consumers: {
      /** The newest report of each instance that this node has received. */
      reports: Reports
      recorder: Recorder
      /** Called with each report that has `rejected`. */
      onRejection: (report: Report) => void
      /** These four ask all nodes, in a turn of the owner. */
      list: (owner: string, query: ConsumerQuery) => Promise<ConsumerList>
      judge: (owner: string, query: VerdictQuery) => Promise<Verdict>
      members: (owner: string, scope: Scope) => Promise<Members>
      failing: (owner: string, scope: Scope) => Promise<FailingPrograms>
    }
  }
}

/** Time after which a node counts as not responding. */
const timeoutMs = 1500

const tickMs = 250
const sweepTicks = 4
const pruneTicks = 240

/** In a larger cluster, the nodes exchange their rosters less often than once a second. */
const membersPerSecond = 20

/** Knows which programs have applied which revision. See docs/internals/consumers.md. */
async function consumers (app: FastifyInstance): Promise<void> {
  const { config, database, feed: { tail }, raft } = app
  const nodeId = (): string => raft.nodeId
  const now = (): number => performance.timeOrigin + performance.now()
  const members = (): Map<string, string> => new Map(raft.members.map(({ id, name }) => [id, name ?? '']))
  const isMember = (node: string): boolean => node === nodeId() || raft.members.some(({ id }) => id === node)
  const reports = new Reports(config.consumersMax)
  // Each sighting asks for the limit, and the list of members is expensive.
  let memberCount = raft.members.length
  const rosters = new Rosters(() => config.consumersMax * (memberCount + 3), now, isMember)
  rosters.onForget.push((sighting) => { if (isReporting(sighting)) reports.markIncomplete(sighting.report!) })
  const file = new RosterFile(config.dataDir, rosters, now)
  const lacksPast = !await file.load(database.clusterId) && database.revision > 0
  const ask = (node: string, query: unknown): Promise<unknown> => raft.leaderQueries.askNode(node, 'consumers', timeoutMs, query)
  const exchange = new Exchange({ nodeId, reports, rosters, members, ask, now }, lacksPast)
  raft.leaderQueries.handleOnNode('consumers', (query) => exchange.answer(query as Query | number))

  /** The leader collects the rosters of all nodes, and passes them on. A leader of an older release does neither. */
  function sources (): string[] {
    const { leader } = raft.status
    const asksAll = leader === nodeId() || leader === null || database.clusterVersion < 4
    return asksAll ? [...members().keys()].filter((id) => id !== nodeId()) : [leader]
  }

  let ticks = 0
  const stopTicks = repeat(tickMs, async () => {
    memberCount = raft.members.length
    exchange.recorder.setRefusing(app.feedHealth.refusal !== null)
    if (++ticks % sweepTicks === 0) exchange.recorder.sweep()
    if (ticks % pruneTicks === 0) rosters.prune()
    const isDue = ticks % (sweepTicks * Math.ceil(memberCount / membersPerSecond)) === 0
    // A member that dies before its first answer would make all lists incomplete.
    const asked = isDue ? sources() : sources().filter((id) => !rosters.all.some(({ node }) => node === id))
    if (asked.length > 0) await exchange.census(0, 'rosters', asked)
  }, { canOverlap: true })
  // A file would hide from the next run that this one did not know whom to expect.
  const save = async (isLast: boolean): Promise<void> => {
    if (exchange.blindMsOf(exchange.recorder.roster) === 0) await file.save(database.clusterId, isLast)
  }
  const onError = (err: Error): void => app.log.warn({ err }, 'cannot store the roster of consumers')
  const stopSaves = repeat(tickMs, () => save(false), { onError })
  app.addHook('onClose', async () => {
    await Promise.all([stopTicks(), stopSaves()])
    await save(true).catch(onError)
  })

  const times = new RevisionTimes()
  database.onChanges(([first]) => { if (first !== undefined) times.add(first.revision, now()) })
  const timeOf = ({ since, until, writtenAt }: JudgedWrite): number => (
    Math.min(now() - Math.max(0, raft.clock.now - writtenAt), since < until ? times.latestTimeOf(until) : Infinity))
  const reading = { database, tail, limits: config }
  const inquiries = new Inquiries({ exchange, members, nodeId, now, timeOf, reading })
  // A list holds the reports of all nodes. It has its own turns, because it can wait for a node that does not respond.
  const turns = new FairSemaphore({
    turns: 4, resource: 'lists of consumers at a time', waitSeconds: config.requestTimeoutSeconds,
  })
  app.decorate('consumers', {
    reports,
    recorder: exchange.recorder,
    onRejection: () => {},
    list: (owner, query) => turns.run(owner, () => inquiries.list(query)),
    judge: (owner, query) => query.isLocal ? inquiries.judge(query) : turns.run(owner, () => inquiries.judge(query)),
    members: (owner, scope) => turns.run(owner, () => inquiries.members(scope)),
    failing: (owner, scope) => turns.run(owner, () => inquiries.failing(scope)),
  })
  // The other metrics must remain available if the storage fails.
  consumerMetrics(app.metrics.registry, async () => (
    raft.status.leader === nodeId() ? inquiries.list({ tenant: 0 }).catch(() => null) : null))
  failureMetrics(app.metrics, async () => (
    raft.status.leader === nodeId() ? inquiries.failing({ tenant: 0 }).catch(() => null) : null))
}

export default fp(consumers, { name: 'consumers', fastify: '5.x', dependencies: ['storage', 'raft', 'feed', 'feed-health', 'metrics'] })
