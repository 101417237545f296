import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { ConsumerList } from '../../model/consumer.ts'
import { allChanges } from '../../storage/read/history.ts'
import { EffectiveSource } from '../feed/effective-source.ts'
import { historySource } from '../feed/source.ts'
import { consumerMetrics } from './metrics.ts'
import { Reports, type AgedReport } from './reports.ts'
import { surveyConsumers, type Survey } from './survey.ts'

declare module 'fastify' {
  interface FastifyInstance {
    consumers: {
      /** The reports that this node has received. They are not replicated. */
      reports: Reports
      /** Asks all nodes for their reports. */
      list: (query: ConsumerQuery) => Promise<ConsumerList>
    }
  }
}

interface ConsumerQuery {
  /** Id of a tenant, or 0 for all tenants. */
  tenant: number
  descendants: boolean
  /** Selects the consumers that the changes after `since`, up to `until`, concern. */
  since?: number | undefined
  until?: number | undefined
}

/** Time after which a node counts as not responding. */
const timeoutMs = 1500

/** A restarted node has lost its reports. Replicas reconnect and report within 30 seconds. */
const restartMs = 35_000

interface NodeAnswer {
  reports: AgedReport[]
  incompleteMs: number
}

const wholeFeed = { collection: null, key: null, tags: [], author: null, startedAt: 0 }

/** Knows which programs have applied which revision. */
async function consumers (app: FastifyInstance): Promise<void> {
  const { config, database, feed: { tail }, raft } = app
  const reports = new Reports(config.consumersMax)
  const completeAt = database.revision === 0 ? 0 : performance.now() + restartMs
  const answer = (tenant: number): NodeAnswer => (
    { reports: reports.list(tenant), incompleteMs: Math.max(0, completeAt - performance.now()) })
  raft.leaderQueries.handleOnNode('consumers', (tenant) => answer(tenant as number))

  const sourceOf: Survey['sourceOf'] = ({ id, name, path }, inherit) => inherit
    ? new EffectiveSource(database, tail, { ...wholeFeed, path, reference: name }, config)
    : historySource(database, tail, { ...allChanges, tenant: id }, () => null, config)

  async function list ({ tenant, descendants, since, until = Infinity }: ConsumerQuery): Promise<ConsumerList> {
    const unreachable: string[] = []
    const peers = raft.members.filter(({ id }) => id !== raft.status.nodeId)
    const ofPeers = await Promise.all(peers.map(({ id, name }) => (
      raft.leaderQueries.askNode(id, 'consumers', timeoutMs, tenant) as Promise<NodeAnswer>
    ).catch(() => {
      unreachable.push(name || id)
      return []
    })))
    const answers = [answer(tenant), ...ofPeers.flat()]
    const found = answers.flatMap((each) => each.reports)
      .filter(({ tenants }) => descendants || tenants.at(-1) === tenant)
    const end = { revision: Math.min(until, tail.lastRevision), timestamp: database.timestamp }
    const survey = await surveyConsumers(found, { catalog: database.catalog, sourceOf, since, end })
    // While one node has kept running, consumers have moved to it.
    const incompleteSeconds = Math.ceil(Math.min(...answers.map(({ incompleteMs }) => incompleteMs)) / 1000)
    return { ...survey, unreachable: unreachable.sort(), incompleteSeconds }
  }

  app.decorate('consumers', { reports, list })
  // The other metrics must remain available if the storage fails.
  consumerMetrics(app.metrics.registry, async () => (
    raft.status.leader === raft.status.nodeId ? list({ tenant: 0, descendants: true }).catch(() => null) : null))
}

export default fp(consumers, { name: 'consumers', fastify: '5.x', dependencies: ['storage', 'raft', 'feed', 'metrics'] })
