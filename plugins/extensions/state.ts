import { setMaxListeners } from 'node:events'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import type { NamedPlugin } from './import-plugins.ts'
import { PluginRoutes } from './plugin-routes.ts'

declare module 'fastify' {
  interface FastifyInstance {
    extensions: Extensions
  }
}

export interface Extensions {
  readonly plugins: readonly NamedPlugin[]
  readonly routes: PluginRoutes
  /** Aborts when the node starts to close. */
  readonly closing: AbortSignal
  /** The name of the plugin that is being registered. All that is added meanwhile belongs to it. */
  loading: string | null
  isListening: boolean
}

/**
 * Has the hooks for the plugins of users that must run before those of the node: a route gets its
 * role before `auth` reads it, and a task stops before the leadership moves.
 */
async function extensionState (
  app: FastifyInstance, { plugins }: Pick<Extensions, 'plugins'>
): Promise<void> {
  const closing = new AbortController()
  setMaxListeners(0, closing.signal)
  const routes = new PluginRoutes()
  const state: Extensions = {
    plugins, routes, closing: closing.signal, loading: null, isListening: false,
  }
  app.decorate('extensions', state)
  app.addHook('onRoute', function (route) {
    if (state.loading === null) routes.assertFree(route)
    else routes.add(state.loading, route, this)
  })
  app.addHook('onListen', async () => { state.isListening = true })
  app.addHook('preClose', async () => closing.abort())
  // Fastify skips `preClose` after a failed start.
  app.addHook('onClose', async () => closing.abort())
}

export default fp(extensionState, { name: 'extension-state', fastify: '5.x' })
