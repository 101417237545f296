import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { repeat } from '../../../lib/periodic.ts'
import { Problem } from '../../../model/problem.ts'
import type { FeedStream } from '../stream.ts'
import { drain } from './drain.ts'
import { isEmptier, Shedder, streamsMin } from './shedder.ts'

declare module 'fastify' {
  interface FastifyInstance {
    moves: {
      /**
       * Checks the header `Changewell-Move` of a new stream.
       *
       * @throws Problem MOVE_REFUSED if the reader should stay on its present node
       */
      admit: (load: string) => void
      /** Resolves to false if no other node accepts readers. */
      hasPeers: () => Promise<boolean>
      /** Sends the readers to the other nodes. Call this before `close`, which ends the remaining readers at once. */
      drain: () => Promise<void>
    }
  }
}

const roundMs = 2000

/** Time after which a node counts as not accepting readers. */
const timeoutMs = 1500

/** The rest of `CHANGEWELL_SHUTDOWN_SECONDS` is for the last requests. */
const drainPart = 2 / 3

const reopenMsMax = 10_000

const end = (stream: FeedStream): void => stream.shutDown()

/** Moves readers between nodes, when a node stops and when it has too many. See docs/internals/pacing.md. */
async function moves (app: FastifyInstance): Promise<void> {
  const { config, feed, raft, readiness } = app
  const acceptsReaders = (): boolean => readiness.draining === null && readiness.reasons().length === 0
  raft.leaderQueries.handleOnNode('readers', () => acceptsReaders() ? feed.streams : null)

  /** Each promise has the number of streams of a peer. It is rejected unless the peer accepts readers. */
  function askPeers (): Array<Promise<number>> {
    return raft.members.filter(({ id }) => id !== raft.status.nodeId).map(async ({ id }) => {
      const streams = await raft.leaderQueries.askNode(id, 'readers', timeoutMs)
      if (typeof streams !== 'number') throw new Error('the node accepts no readers')
      return streams
    })
  }

  const shedder = new Shedder()
  const stopRounds = repeat(roundMs, async (signal) => {
    if (feed.streams < (readiness.draining === null ? streamsMin : 1)) return
    const peers = (await Promise.allSettled(askPeers())).flatMap((each) => each.status === 'fulfilled' ? each.value : [])
    if (!signal.aborted) shedder.runRound(feed.listStreams(), peers, readiness.draining !== null)
  })
  app.addHook('preClose', async () => void stopRounds())

  // A move replaces a stream without an error. The new stream can be on this node again.
  const stopReopening = repeat(roundMs, async () => {
    const only = feed.listStreams().filter(({ mustReopen }) => mustReopen)
    if (only.length > 0) await drain({ feed, only, hasPeers: async () => true, durationMsMax: reopenMsMax, end })
  })
  app.addHook('preClose', async () => void stopReopening())

  const hasPeers = (): Promise<boolean> => Promise.any(askPeers()).then(() => true, () => false)
  app.decorate('moves', {
    hasPeers,
    admit (load) {
      if (load === 'able') return
      if (!acceptsReaders()) throw new Problem('MOVE_REFUSED', { reason: 'it is not ready' })
      if (load === 'all' || isEmptier(feed.streams, Number(load))) return
      throw new Problem('MOVE_REFUSED', { reason: 'it has about as many readers as the other node, or more' })
    },
    async drain () {
      void stopRounds()
      app.connections.startTimeout()
      readiness.stop()
      feed.refuseStreams()
      const readers = feed.streams + feed.waiters.size
      if (readers === 0 || !await hasPeers()) return
      app.log.info({ readers }, 'moving readers to other nodes')
      await raft.transferLeadership(null)
      const leftBefore = feed.ended.client
      const durationMsMax = config.shutdownSeconds * 1000 * drainPart
      await drain({ feed, hasPeers, durationMsMax, end })
      app.log.info({ moved: feed.ended.client - leftBefore, closed: feed.ended.shutdown + feed.streams }, 'readers have left')
    },
  })
}

export default fp(moves, { name: 'moves', fastify: '5.x', dependencies: ['feed', 'raft', 'readiness', 'shutdown'] })
