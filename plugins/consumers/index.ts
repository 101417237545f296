import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { Consumer, ConsumerList } from '../../model/consumer.ts'
import { FairSemaphore } from '../fairness/fair-semaphore.ts'
import { Arrivals, msUntilReturned, tickMs } from './arrivals.ts'
import { consumerMetrics } from './metrics.ts'
import { Reports, type AgedReport, type Gap, type Report } from './reports.ts'
import { markLost, Streams, type StreamList } from './streams.ts'
import { surveyConsumers } from './survey.ts'
import type { SurveyRange } from './tenant-survey.ts'

declare module 'fastify' {
  interface FastifyInstance {
    consumers: {
      /** The reports that this node has received. They are not replicated. */
      reports: Reports
      streams: Streams
      /** Asks all nodes for their reports, in a turn of the owner. */
      list: (owner: string, query: ConsumerQuery) => Promise<ConsumerList>
      /** Determines the states of the consumers that have just sent these reports, newest first. */
      survey: (reports: Report[], range: SurveyRange) => Promise<Consumer[]>
    }
  }
}

export interface ConsumerQuery extends SurveyRange {
  /** Id of a tenant, which includes its descendants. 0 selects all tenants. */
  tenant: number
  /** Selects some of these tenants by their id. */
  includes?: (tenant: number) => boolean
}

/** Time after which a node counts as not responding. */
const timeoutMs = 1500

interface NodeAnswer {
  reports: AgedReport[]
  /** The time until the consumers of this node have returned from its restart. */
  incompleteMs: number
  /** Nodes of 0.2.0 omit this field and the following ones. */
  gaps?: Gap[]
  streams?: StreamList
  /** Absent if the node has started without data. */
  restartAgeMs?: number | undefined
  rushMs?: number
  /** The time until the replicas that wait for a TLS handshake have had their turn. */
  busyMs?: number
}

/** Knows which programs have applied which revision. */
async function consumers (app: FastifyInstance): Promise<void> {
  const { config, database, feed: { tail }, raft } = app
  const reports = new Reports(config.consumersMax)
  const streams = new Streams(config.consumersMax)
  const arrivals = new Arrivals()
  reports.onNewConsumer = () => arrivals.add()
  const timer = setInterval(() => arrivals.tick(), tickMs).unref()
  app.addHook('onClose', async () => clearInterval(timer))
  const hasRestarted = database.revision > 0

  function answer (tenant: number): NodeAnswer {
    const restartAgeMs = hasRestarted ? arrivals.tick() : undefined
    return {
      reports: reports.list(tenant),
      incompleteMs: restartAgeMs === undefined ? 0 : msUntilReturned(restartAgeMs, 0),
      gaps: reports.gaps(tenant),
      streams: streams.list(tenant),
      restartAgeMs,
      rushMs: arrivals.rushMs,
      busyMs: app.tls.reconnects.busyMs,
    }
  }
  raft.leaderQueries.handleOnNode('consumers', (tenant) => answer(tenant as number))

  /** Returns the answer of each node with its name. The answer is null if the node does not respond. */
  function askAll (tenant: number): Promise<Array<{ name: string, answer: NodeAnswer | null }>> {
    const names = new Map(raft.members.map(({ id, name }) => [id, name]))
    return Promise.all([...new Set([raft.status.nodeId, ...names.keys()])].map(async (id) => ({
      name: names.get(id) || id,
      answer: await raft.leaderQueries.askNode(id, 'consumers', timeoutMs, tenant).catch(() => null) as NodeAnswer | null,
    })))
  }

  async function list ({ tenant, includes = () => true, ...range }: ConsumerQuery): Promise<ConsumerList> {
    const nodes = await askAll(tenant)
    const namesOf = (test: (answer: NodeAnswer | null) => boolean): string[] => (
      nodes.filter((node) => test(node.answer)).map(({ name }) => name).sort())
    const answers = nodes.flatMap((node) => node.answer ?? [])
    const rushMs = Math.max(0, ...answers.map((each) => each.rushMs ?? 0))
    for (const each of answers) {
      if (each.restartAgeMs !== undefined) each.incompleteMs = msUntilReturned(each.restartAgeMs, rushMs)
    }
    const found = answers.flatMap((each) => each.reports).filter(({ tenants }) => includes(tenants.at(-1)!))
    const returnMs = Math.max(0, ...answers.flatMap((each) => [each.incompleteMs, each.busyMs ?? 0]))
    // A consumer may have moved to a node that cannot tell.
    const knowsAllStreams = returnMs === 0 && nodes.every((node) => node.answer?.streams !== undefined)
    if (knowsAllStreams) markLost(found, answers.map((each) => each.streams!))
    const fullMs = (each: NodeAnswer | null): number => (each?.gaps ?? [])
      .reduce((longest, gap) => includes(gap.tenant) ? Math.max(longest, gap.remainingMs) : longest, 0)
    const incompleteMs = Math.max(returnMs, ...answers.map(fullMs))
    return {
      ...await surveyConsumers(found, { database, tail, limits: config }, range),
      unreachable: namesOf((each) => each === null),
      restarted: namesOf((each) => (each?.incompleteMs ?? 0) > 0),
      busy: namesOf((each) => (each?.busyMs ?? 0) > 0),
      full: namesOf((each) => fullMs(each) > 0),
      incompleteSeconds: Math.ceil(incompleteMs / 1000),
    }
  }

  // A list holds the reports of all nodes. It has its own turns, because it can wait for a node that does not respond.
  const turns = new FairSemaphore({
    turns: 4, resource: 'lists of consumers at a time', waitSeconds: config.requestTimeoutSeconds,
  })
  app.decorate('consumers', {
    reports,
    streams,
    list: (owner, query) => turns.run(owner, () => list(query)),
    async survey (received, range) {
      const aged = received.map((report, at) => ({ ...report, ageMs: at }))
      return (await surveyConsumers(aged, { database, tail, limits: config }, range)).consumers
    },
  })
  // The other metrics must remain available if the storage fails.
  consumerMetrics(app.metrics.registry, async () => (
    raft.status.leader === raft.status.nodeId ? list({ tenant: 0 }).catch(() => null) : null))
}

export default fp(consumers, { name: 'consumers', fastify: '5.x', dependencies: ['tls', 'storage', 'raft', 'feed', 'metrics'] })
