import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { repeat } from '../../../lib/periodic.ts'
import { Problem } from '../../../model/problem.ts'
import { endConnection } from '../../http/end-connection.ts'
import { gauge } from '../../metrics/collectors.ts'
import { drain } from '../moves/drain.ts'
import type { FeedStream } from '../stream.ts'
import { Staleness } from './staleness.ts'

declare module 'fastify' {
  interface FastifyInstance {
    feedHealth: {
      /** Why this node may lack changes of its cluster, or null. */
      readonly staleReason: string | null
      /** The time for which this node has been unable to follow its cluster. */
      readonly unreadyMs: number
      /** The problem that sends readers to another node, or null while they can stay. */
      readonly refusal: Problem | null
    }
  }
}

const staleCheckMs = 250
const drainCheckMs = 1000

/** The readers that have not moved by then lose their streams. */
const drainMsMax = 8000

/** Gives up the readers of a node that is stale or out of service. See docs/decisions/0201. */
async function feedHealth (app: FastifyInstance): Promise<void> {
  const { database, feed, moves, raft, readiness } = app
  const staleness = new Staleness()
  let staleReason: string | null = null
  let isDrained = false

  function refusal (): Problem | null {
    if (staleReason !== null) return new Problem('NODE_STALE', { reason: staleReason })
    if (!isDrained || !readiness.isDrainedByOperator) return null
    return new Problem('DRAINING', { reason: readiness.draining!, retryAfterSeconds: 1 })
  }

  function giveUp (streams: FeedStream[]): void {
    const problem = refusal()
    if (problem === null) return
    for (const stream of streams) stream.giveUp(problem)
  }

  async function checkStaleness (): Promise<void> {
    const wasStale = staleReason !== null
    staleReason = staleness.check({
      notReadyReason: raft.notReadyReason,
      isOnlyVoter: !raft.isDuplicate && isOnlyVoter(app),
      electionMs: database.settings.electionMs,
    }, performance.now())
    if (wasStale && staleReason === null) app.log.info('node is up to date again')
    if (wasStale || staleReason === null) return
    app.log.warn({ reason: staleReason, streams: feed.streams }, 'node is stale, ending streams')
    giveUp(feed.listStreams())
    feed.waiters.wakeAll()
  }

  /** A drained node has all changes, so it keeps its readers if no other node would take them. */
  async function shouldDrain (): Promise<boolean> {
    return readiness.isDrainedByOperator && await moves.hasPeers()
  }

  async function checkDrain (): Promise<void> {
    isDrained = await shouldDrain()
    if (!isDrained || feed.streams === 0) return
    const streams = feed.listStreams()
    const end = (stream: FeedStream): void => giveUp([stream])
    await drain({ feed, hasPeers: shouldDrain, durationMsMax: drainMsMax, end })
    isDrained = await shouldDrain()
    giveUp(streams)
  }

  // Behind a load balancer, each retry on this connection would reach this node again.
  app.addHook('onError', (_request, reply, error, done) => {
    const mayBeOwnFault = error instanceof Problem && refusal() !== null
    if (mayBeOwnFault && app.renderProblem(error).status >= 500) endConnection(reply)
    done()
  })

  const stops = [repeat(staleCheckMs, checkStaleness), repeat(drainCheckMs, checkDrain)]
  app.addHook('preClose', async () => { for (const stop of stops) void stop() })
  app.decorate('feedHealth', {
    get staleReason () { return staleReason },
    get unreadyMs () { return staleness.unreadyMs(performance.now()) },
    get refusal () { return refusal() },
  })
  const help = '1 while the node cannot follow its cluster, and refuses readers'
  gauge(app.metrics.registry, 'changewell_feed_stale', help, () => Number(staleReason !== null))
}

function isOnlyVoter ({ database: { nodes }, raft: { nodeId } }: FastifyInstance): boolean {
  const others = [...nodes.values()].filter(({ id, state }) => id !== nodeId && state !== 'removed')
  return nodes.get(nodeId)?.state === 'voter' &&
    others.every(({ role, state }) => role === 'replica' && state !== 'voter')
}

export default fp(feedHealth, {
  name: 'feed-health',
  fastify: '5.x',
  dependencies: ['feed', 'moves', 'raft', 'readiness', 'storage', 'metrics', 'problems'],
})
