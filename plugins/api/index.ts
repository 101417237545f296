import type { FastifyInstance, RouteOptions } from 'fastify'
import fp from 'fastify-plugin'
import access from './access/index.ts'
import readChanges from './changes/read.ts'
import writeChanges from './changes/write.ts'
import cluster from './cluster/index.ts'
import collections from './collections.ts'
import docs, { type DocsOptions } from './docs/index.ts'
import downloads from './downloads/index.ts'
import health from './health/index.ts'
import history from './history/index.ts'
import imports from './imports.ts'
import keys from './keys/index.ts'
import leases from './leases/index.ts'
import locks from './locks.ts'
import metrics from './metrics.ts'
import promotions from './promotions.ts'
import queue from './queue.ts'
import reach from './reach.ts'
import receipts from './receipts/index.ts'
import tenants from './tenants.ts'
import transactions from './transactions.ts'
import usage from './usage.ts'
import whoami from './whoami.ts'

/** The routes of the store, in the order of the OpenAPI document. Those of the features follow. */
const groups = [
  metrics,
  health,
  queue,
  locks,
  writeChanges,
  readChanges,
  tenants,
  collections,
  usage,
  keys,
  history,
  transactions,
  leases,
  imports,
  promotions,
  reach,
  receipts,
  downloads,
  cluster,
  whoami,
  access,
]

/** Registers the route groups. Each group is encapsulated, so its hooks and decorators do not affect another group. */
async function api (app: FastifyInstance, { version, errors }: Omit<DocsOptions, 'routes'>): Promise<void> {
  const routes: RouteOptions[] = []
  app.addHook('onRoute', (route) => { routes.push(route) })
  await app.register(docs, { version, errors, routes })
  for (const group of groups) await app.register(group, { version })
  for (const { plugin, ...options } of app.seams.routes) await app.register(plugin, { version, ...options })
}

// These plugins affect only routes that are registered after them.
export default fp(api, { name: 'api', fastify: '5.x', encapsulate: true, dependencies: ['auth', 'metrics', 'validation', 'json', 'problems', 'seams'] })
