import { join } from 'node:path'
import type { FastifyBaseLogger } from 'fastify'
import type { Database } from '../../../storage/database/database.ts'
import { isDamage } from '../../../storage/snapshots/file-image.ts'
import type { NodeId } from '../core/index.ts'
import type { WriteAheadLog } from '../log/index.ts'
import { openPeer, type PeerClient } from '../transport/peer-client.ts'
import { damageFix, SnapshotCreator } from './create.ts'
import { SnapshotFetcher, type SnapshotProgress } from './fetch.ts'
import { ImageDirectory } from './image-directory.ts'

export type { SnapshotProgress } from './fetch.ts'

export interface SnapshotsOptions {
  dataDir: string
  database: Database
  log: WriteAheadLog
  logger: FastifyBaseLogger
  addressOf: (id: NodeId) => string | null
  caller: PeerClient
  onProgress: (event: SnapshotProgress) => void
}

export interface Snapshots {
  creator: SnapshotCreator
  /** The images of the snapshots that this node created. */
  images: ImageDirectory
  fetcher: SnapshotFetcher
}

export async function openSnapshots (options: SnapshotsOptions): Promise<Snapshots> {
  const { dataDir, database, log, logger, addressOf, caller, onProgress } = options
  const images = await ImageDirectory.open(join(dataDir, 'snapshots', 'made'))
  await images.keepOnly([])
  const creator = new SnapshotCreator({
    database,
    images,
    onCreated: (event) => logger.info(event, 'created snapshot for a lagging follower'),
    onFailure: (error) => logger.error({ err: error, ...isDamage(error) && { fix: damageFix } }, 'failed to create snapshot'),
  })
  const fetcher = new SnapshotFetcher({
    database,
    log,
    images: await ImageDirectory.open(join(dataDir, 'snapshots', 'fetched')),
    markerPath: join(dataDir, 'snapshots', 'installing'),
    request: async (from, path, offset, signal) => {
      const address = addressOf(from)
      if (address === null) throw new Error(`the address of node ${from} is unknown`)
      return openPeer(caller, address, `${path}?offset=${offset}`, signal)
    },
    onProgress: (event) => {
      onProgress(event)
      const { error, ...fields } = event
      if (error === undefined) logger.info(fields, `snapshot ${event.state}`)
      else logger.warn({ ...fields, err: error }, `snapshot ${event.state}`)
    },
  })
  return { creator, images, fetcher }
}
