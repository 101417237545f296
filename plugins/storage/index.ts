import { join } from 'node:path'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { repeat } from '../../lib/periodic.ts'
import { Database } from '../../storage/database/database.ts'
import { openRocksStore } from '../../storage/engine/rocksdb.ts'
import { clusterIdHeader } from './cluster-id.ts'
import { watchDatabaseSize, type DatabaseSize } from './database-size.ts'
import { watchDiskSpace, type DiskSpace } from './disk-space.ts'
import { startLeftoverRemoval } from './leftovers.ts'
import { registerMetrics } from './metrics.ts'

declare module 'fastify' {
  interface FastifyInstance {
    /** The replicated state machine. */
    database: Database
    diskSpace: DiskSpace
    databaseSize: DatabaseSize
  }
}

/** A list of keys must wait until the pending values are stored. At this limit, that takes about 0.2 seconds. */
const pendingValuesMax = 16_384

/** A value is pending for at most twice this time. */
const pendingMs = 10_000

/** With fewer tenants, the cache saves less than 0.1 seconds of a start. */
const cachedTenantsMin = 2000

/**
 * Opens the database before the plugins that use it, and closes the database after them. Adds the database revision to
 * every response, and the cluster id to error responses.
 */
async function storage (app: FastifyInstance): Promise<void> {
  const directory = join(app.config.dataDir, 'db')
  const store = await openRocksStore(directory)
  // Registered first, so that a failed start also releases the lock on the data directory.
  app.addHook('onClose', () => store.close())
  const catalogCache = join(directory, 'catalog-cache')
  const database = await Database.open(store, {
    catalogCache,
    cacheBytes: app.config.cacheBytesMax,
    pendingValuesMax,
    onUsageProgress: (rows) => app.log.info({ rows }, 'computing the usage of existing data'),
  })
  const databaseSize = await watchDatabaseSize(directory)
  const diskSpace = await watchDiskSpace(app.config.dataDir, app.config.diskFreeBytesMin)
  app.decorate('database', database)
  app.decorate('diskSpace', diskSpace)
  app.decorate('databaseSize', databaseSize)
  registerMetrics(app.metrics.registry, database, databaseSize, diskSpace)
  if (diskSpace.isLow) {
    const { freeBytes, neededBytes } = diskSpace
    app.log.warn({ freeBytes, requiredBytes: neededBytes }, 'low disk space, rejecting writes')
  }
  let dueRevision = 0
  // After a failure, the database rejects the next entry, and the node reports that error.
  const stopStoring = repeat(pendingMs, async () => {
    const revision = dueRevision
    dueRevision = database.revision
    await database.storeValues(revision)
  })
  const closing = new AbortController()
  let indexing = prepareIndexes(app, database, closing.signal)
  // The new data can come from a node that has not built the indexes.
  database.onRestore(() => { indexing = prepareIndexes(app, database, closing.signal) })
  const stopLeftoverRemoval = startLeftoverRemoval(database, app.log)
  app.readiness.register('disk', () => diskSpace.isLow ? `disk almost full (${diskSpace.freeBytes} bytes free)` : null)
  app.addHook('onSend', (_request, reply, _payload, done) => {
    // Long reads set this header to the revision at which they started. A client that continues from this revision
    // misses no change.
    if (!reply.hasHeader('changewell-revision')) reply.header('changewell-revision', database.revision)
    if (reply.statusCode >= 400) reply.headers(clusterIdHeader(database))
    done()
  })
  app.addHook('onClose', async () => {
    closing.abort()
    await Promise.all([indexing, stopStoring(), stopLeftoverRemoval(), diskSpace.close(), databaseSize.close()])
    if (database.catalog.tenantCount < cachedTenantsMin) return
    await database.writeCatalogCache(catalogCache)
      .catch((error: unknown) => app.log.warn({ err: error }, 'failed to write the catalog cache, the next start takes longer'))
  })
}

async function prepareIndexes (app: FastifyInstance, database: Database, signal: AbortSignal): Promise<void> {
  await buildMissingIndex(app, database, signal)
  try {
    while (!signal.aborted && !database.inverseIndex.covers(0)) await database.inverseIndex.loadOlder(database.store)
  } catch {
    // The first query that needs the rest tries again, and reports the error.
  }
}

/** Builds the indexes of the history in the background if an earlier release wrote the data. */
async function buildMissingIndex ({ log }: FastifyInstance, database: Database, signal: AbortSignal): Promise<void> {
  if (database.indexedSince !== null || database.isIncomplete) return
  log.info('building the indexes of the history. Until they are complete, earlier values cannot be read')
  try {
    await database.buildHistoryIndex({ signal, onProgress: (changes) => log.info({ changes }, 'building the indexes of the history') })
    log.info('indexes of the history complete')
  } catch (error) {
    if (!signal.aborted) log.warn({ err: error }, 'the indexes of the history are incomplete. Restart the node to build them')
  }
}

export default fp(storage, { name: 'storage', fastify: '5.x', dependencies: ['readiness', 'metrics'] })
