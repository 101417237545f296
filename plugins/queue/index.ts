import { join } from 'node:path'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { QueueFile } from './file.ts'
import { queueMetrics } from './metrics.ts'
import { Queue } from './queue.ts'

declare module 'fastify' {
  interface FastifyInstance {
    /** Writes that this node accepted and has not sent to the leader yet. */
    queue: Queue
  }
}

/** Adds the write queue for `ack=queue`. After a restart, sends the writes that are still in the queue. */
async function queuePlugin (app: FastifyInstance): Promise<void> {
  const { config, database, raft } = app
  const file = await QueueFile.open(join(config.dataDir, 'queue'))
  const onDone = queueMetrics(app.metrics.registry, () => queue)
  const queue = new Queue({
    file,
    raft,
    database,
    async authorProblem ({ author, attribution }) {
      if (attribution?.tokenId === undefined) return null
      // After an outage, this node may not know the latest rules.
      await raft.readBarrier()
      return app.access.permissions.writerProblem(author!, attribution.tokenId)
    },
    writesMax: config.queueWritesMax,
    bytesMax: config.queueBytesMax,
    seconds: config.queueSeconds,
    idempotencySeconds: config.idempotencySeconds,
    writeTimeoutSeconds: config.writeTimeoutSeconds,
    log: app.log,
    onDone,
  })
  app.decorate('queue', queue)
  app.addHook('onReady', async () => queue.start())
  app.addHook('onClose', () => queue.close())
}

export default fp(queuePlugin, { name: 'queue', fastify: '5.x', dependencies: ['storage', 'raft', 'auth', 'metrics'] })
