import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { Feed } from './feed.ts'
import { followMembers } from './members.ts'
import { feedMetrics } from './metrics.ts'
import type { Framing } from './tail.ts'

declare module 'fastify' {
  interface FastifyInstance {
    feed: Feed
  }
}

/** Publishes the changes of the database to waiting readers and streams. */
async function changeFeed (app: FastifyInstance): Promise<void> {
  const { config, database } = app
  const feed = new Feed({
    lastRevision: database.revision,
    tailBytesMax: config.feedTailBytesMax,
    blockedReadersMax: app.capacity.blockedReadersMax,
    streamsMax: app.capacity.streamsMax,
    streamHeartbeatSeconds: config.streamHeartbeatSeconds,
    streamStallSeconds: config.streamStallSeconds,
    streamBufferBytesMax: config.streamBufferBytesMax,
    get isGuarded () { return app.access.isOn },
    get hasWithdrawals () { return database.proposals.withdrawing.size > 0 },
    renderProblem: (problem, framing) => renderInStream(app.renderProblem(problem).body, framing),
  })
  database.onChanges((published) => feed.publish(published))
  database.onRestore(() => feed.restart(database.revision))
  app.access.onChange(() => feed.recheckAccess())
  followMembers(app, feed)
  app.decorate('feed', feed)
  feedMetrics(app.metrics.registry, feed)
  app.addHook('preClose', async () => feed.close())
}

/** Renders a problem as the last event or line of a stream. */
function renderInStream (body: string, framing: Framing): Buffer {
  return Buffer.from(framing === 'sse' ? `event: problem\ndata: ${body}\n\n` : `{"problem":${body}}\n`)
}

// Streams end after the leadership transfer of `raft`.
export default fp(changeFeed, { name: 'feed', fastify: '5.x', dependencies: ['storage', 'raft', 'metrics', 'problems', 'auth', 'fairness'] })
