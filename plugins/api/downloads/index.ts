import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { backupRoute, type BackupRouteOptions } from './backup.ts'
import { Downloads } from './downloads.ts'
import { snapshotRoute } from './snapshot.ts'

/** Exports of the database: snapshots for clients, and backups. */
async function downloadRoutes (app: FastifyInstance, options: BackupRouteOptions): Promise<void> {
  const downloads = new Downloads(app)
  snapshotRoute(app, downloads)
  backupRoute(app, downloads, options)
}

export default fp(downloadRoutes, { name: 'api/downloads', fastify: '5.x', encapsulate: true, dependencies: ['storage', 'raft', 'auth', 'metrics', 'fairness'] })
