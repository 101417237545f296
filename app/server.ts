import type { FastifyBaseLogger, FastifyInstance, FastifyPluginAsync } from 'fastify'
import api from '../plugins/api/index.ts'
import auth from '../plugins/auth/index.ts'
import jwt from '../plugins/auth/jwt/index.ts'
import { PodIssuer } from '../plugins/auth/jwt/pod-issuer.ts'
import replicatedAccess from '../plugins/auth/replicated.ts'
import discovery from '../plugins/discovery/index.ts'
import expiry from '../plugins/expiry/index.ts'
import { importPlugins } from '../plugins/extensions/import-plugins.ts'
import extensions from '../plugins/extensions/index.ts'
import extensionState from '../plugins/extensions/state.ts'
import webConsole from '../plugins/features/console/index.ts'
import consul from '../plugins/features/consul/index.ts'
import delivery from '../plugins/features/delivery/index.ts'
import git from '../plugins/features/git/index.ts'
import schemas from '../plugins/features/schemas/index.ts'
import webhooks from '../plugins/features/webhooks/index.ts'
import feed from '../plugins/feed/index.ts'
import minRevision from '../plugins/feed/min-revision.ts'
import feedHealth from '../plugins/feed/health/index.ts'
import moves from '../plugins/feed/moves/index.ts'
import caching from '../plugins/http/caching.ts'
import cors from '../plugins/http/cors/index.ts'
import fastPath from '../plugins/http/fast-path/index.ts'
import json, { useStrictJson } from '../plugins/http/json/index.ts'
import listeners from '../plugins/http/listeners.ts'
import overload from '../plugins/http/overload.ts'
import problems, { useProblems } from '../plugins/http/problems/index.ts'
import readiness from '../plugins/http/readiness.ts'
import shutdown from '../plugins/http/shutdown.ts'
import stalledClients from '../plugins/http/stalled-clients/index.ts'
import trace from '../plugins/http/trace.ts'
import validation, { useStrictSchemas } from '../plugins/http/validation/index.ts'
import locks from '../plugins/locks/index.ts'
import metrics from '../plugins/metrics/index.ts'
import nodeMetrics from '../plugins/metrics/node-metrics.ts'
import queue from '../plugins/queue/index.ts'
import raft, { assertDataPresent, assertNotRecovering, assertNotRestoring } from '../plugins/raft/index.ts'
import retention from '../plugins/retention/index.ts'
import seams from '../plugins/seams/index.ts'
import fairness from '../plugins/fairness/index.ts'
import storage from '../plugins/storage/index.ts'
import tls, { Tls } from '../plugins/tls/index.ts'
import writeChecks from '../plugins/write-checks/index.ts'
import writes from '../plugins/writes/index.ts'
import { kubernetesApiServer, processEnvironment, type Config } from './config.ts'
import { explainedErrors } from './errors-page.ts'
import { errors } from './errors.ts'
import { createHttpServer, requestIds } from './http-server.ts'
import type { Environment } from './read-settings.ts'
import { version } from './version.ts'

interface StoreOptions {
  env: Environment
  nextRequestId: ReturnType<typeof requestIds>
  podIssuer: PodIssuer | null
  security: Tls
}

/**
 * The store: replicated keys with a change feed. It works without the features, and imports none of them. `buildServer`
 * adds its routes last, together with those of the features.
 */
async function registerStore (app: FastifyInstance, options: StoreOptions): Promise<void> {
  const { env, nextRequestId, podIssuer, security } = options

  // HTTP basics
  await app.register(trace)
  await app.register(caching)
  await app.register(cors)
  await app.register(fastPath, { nextRequestId })
  await app.register(shutdown)
  await app.register(stalledClients)
  await app.register(problems, { errors })
  await app.register(readiness)
  await app.register(metrics)
  await app.register(tls, { tls: security })
  await app.register(validation)
  await app.register(json)

  // Services
  await app.register(seams)
  await app.register(storage)
  await app.register(auth)
  await app.register(overload)
  await app.register(discovery, { kubernetesServer: kubernetesApiServer(env) })
  await app.register(raft)
  await app.register(retention)
  await app.register(replicatedAccess)
  await app.register(jwt, { podIssuer })
  await app.register(fairness)
  await app.register(feed)
  await app.register(minRevision)
  await app.register(moves)
  await app.register(feedHealth)
  await app.register(expiry)
  await app.register(nodeMetrics, { version })

  // The stages of a write
  await app.register(queue)
  await app.register(writeChecks)
  await app.register(locks)
  await app.register(writes)
}

/** The features on top of the store. Each one has a folder with a README in plugins/features. */
const allFeatures = [
  schemas,
  webhooks,
  delivery,
  git,
  consul,
  webConsole,
]

/** The parts that a program passes to a node in its own process. */
interface Embedding {
  env?: Environment
  plugins?: readonly unknown[]
  /** Only for test/store. Users always get all features, because the nodes of a cluster must have the same rules. */
  features?: readonly FastifyPluginAsync[]
}

/**
 * Builds a node as a Fastify instance. Opens the data directory, but does not listen.
 *
 * A plugin names another plugin in its `dependencies` if it uses its decorators, runs its hooks after it, or closes
 * before it. A plugin starts to send in its `onReady` hook, which runs when all plugins are registered.
 */
export async function buildServer (
  config: Config, logger: FastifyBaseLogger, embedding: Embedding = {}
): Promise<FastifyInstance> {
  const { env = processEnvironment(), plugins = [], features = allFeatures } = embedding
  const userPlugins = await importPlugins(config.plugins, plugins)
  await assertNotRestoring(config.dataDir)
  await assertNotRecovering(config.dataDir)
  // A node that joins a cluster can start even if its data was lost. It then joins with a new id.
  if (config.join === '' && config.discovery === 'raw') await assertDataPresent(config.dataDir)
  const podIssuer = config.authServiceAccounts
    ? await PodIssuer.open(kubernetesApiServer(env), config.kubernetesServiceAccountDir)
    : null
  const security = await Tls.open(config, logger)
  const nextRequestId = requestIds()
  const app = createHttpServer(config, logger, security, nextRequestId)
  app.decorate('config', config)
  try {
    await app.register(extensionState, { plugins: userPlugins })
    await registerStore(app, { env, nextRequestId, podIssuer, security })
    for (const feature of features) await app.register(feature)
    // The hooks of the users' plugins apply to the routes of the node.
    await app.register(extensions, { env })
    await app.register(routes)
    await app.register(listeners)
  } catch (error) {
    // Releases the lock on the data directory.
    await app.close()
    throw error
  }
  return app
}

/** The routes of the node have stricter rules than those of Fastify, which apply to the routes of users' plugins. */
async function routes (app: FastifyInstance): Promise<void> {
  useProblems(app, errors)
  useStrictSchemas(app)
  useStrictJson(app)
  await app.register(api, { version, errors: explainedErrors() })
}
