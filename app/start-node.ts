/* `changewell/server`. Every later release keeps each exported name. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { FastifyInstance, FastifyPluginCallback } from 'fastify'
import type { Changewell } from '../plugins/extensions/interface.ts'
import { loadConfig } from './config-loader.ts'
import type { Config } from './config.ts'
import { listen, type OpenPorts } from './listen.ts'
import { openLog } from './logger.ts'
import { buildServer } from './server.ts'
import { explainStartFailure } from './start-failure.ts'

export interface NodeOptions {
  /** The settings, such as `CHANGEWELL_DATA_DIR`. The node does not read `process.env`. */
  env: Changewell['env']
  /** These plugins load after those in `CHANGEWELL_PLUGINS`. The type also accepts async functions. */
  plugins?: readonly FastifyPluginCallback[]
}

export interface RunningNode {
  /** The URL for clients. */
  readonly url: string
  /** The listen address for other nodes, as host:port. Use it in their `CHANGEWELL_JOIN`. */
  readonly peerAddress: string
  /** Resolves when the node is a member of a cluster with a leader. Rejects if it cannot join, or closes first. */
  readonly ready: () => Promise<void>
  /** Stops the node as SIGTERM would, and releases its ports and its data directory. */
  readonly close: () => Promise<void>
}

const readyPollMs = 20

/**
 * Starts a node in this process. It handles no signals, and never ends the process. Resolves when the node listens, so
 * that a program can start the nodes of a cluster one after another.
 *
 * @throws an error that names the cause and the fix. The node has then released everything.
 */
export async function startNode (options: NodeOptions): Promise<RunningNode> {
  const { plugins = [] } = options ?? {}
  if (typeof options?.env !== 'object' || !Array.isArray(plugins)) {
    throw new TypeError('startNode needs { env, plugins }: an object with the settings, and an optional list of functions')
  }
  const env = Object.fromEntries(Object.entries(options.env).map(([name, value]) => [name, value?.toString()]))
  const config = loadConfig(env)
  const { logger } = await openLog(config)
  let app: FastifyInstance | undefined
  try {
    app = await buildServer(config, logger, { env, plugins })
    return runningNode(app, await listen(app))
  } catch (error) {
    await app?.close()
    throw explained(error, config)
  }
}

function runningNode (app: FastifyInstance, { url, peerAddress, joined }: OpenPorts): RunningNode {
  let hasJoined = false
  let failure: unknown
  let closed: Promise<void> | undefined

  function close (): Promise<void> {
    closed ??= app.moves.drain().then(() => app.close())
    return closed
  }

  async function ready (): Promise<void> {
    for (;;) {
      if (closed !== undefined) throw failure ?? new Error('the node was closed before it was ready')
      const diskFailure = app.raft.failure ?? app.queue.failure
      if (diskFailure !== null) throw diskFailure
      if (app.raft.isRemoved) throw new Error('the node was removed from its cluster')
      if (hasJoined && app.raft.notReadyReason === null) return
      await sleep(readyPollMs)
    }
  }

  joined.then(() => { hasJoined = true }, (error: unknown) => {
    failure = explained(error, app.config)
    app.log.fatal({ err: failure }, 'failed to join the cluster')
    // The program gets an error of the stop when it calls `close`.
    close().catch(() => {})
  })
  return { url, peerAddress, ready, close }
}

function explained (error: unknown, config: Config): unknown {
  const { message, code } = error as NodeJS.ErrnoException
  const explanation = explainStartFailure(error, config) ?? message
  return explanation === message ? error : Object.assign(new Error(explanation, { cause: error }), { code })
}
