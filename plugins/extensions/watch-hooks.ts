import type { FastifyInstance } from 'fastify'
import { finish, runStep } from './plugin-error.ts'
import { forClients, requestPhases, watchingRoutes } from './shared-hooks.ts'

/** Wraps each hook that a plugin adds. Fastify has no event for this, so `addHook` is replaced. */
export function watchHooks (root: FastifyInstance): void {
  const { addHook, extensions, log } = root
  const reported = new Set<string>()
  const withOwnHooks = new Set<string>()
  root.addHook('onReady', async () => {
    for (const plugin of withOwnHooks) {
      if (extensions.routes.list.some(({ config }) => config!.plugin === plugin)) continue
      log.warn({ plugin }, 'hooks of a plugin apply to no route, wrap it with fastify-plugin')
    }
  })

  root.addHook = function (this: FastifyInstance, phase: string, hook: unknown) {
    const plugin = extensions.loading
    const isEncapsulated = Object.prototype.isPrototypeOf.call(root, this)
    if (plugin !== null && typeof hook === 'function') {
      if (isEncapsulated && [...requestPhases, 'onRoute'].includes(phase)) withOwnHooks.add(plugin)
      const limited = withTimeout(this, plugin, phase, hook)
      hook = isEncapsulated ? limited : share(plugin, phase, limited)
    }
    return Reflect.apply(addHook, this, [phase, hook])
  }

  function withTimeout (
    app: FastifyInstance, plugin: string, phase: string, hook: Function
  ): Function {
    if (phase === 'onListen') return hook.bind(app)
    if (!['onReady', 'preClose', 'onClose'].includes(phase)) return hook
    return async () => {
      const args = phase === 'onClose' ? [app] : []
      await runStep(plugin, `failed in ${phase}`, () => finish(hook, app, args)).catch((err) => {
        if (phase === 'onReady') throw err
        // The node must still close its listeners and its database.
        log.error({ plugin, err }, 'plugin failed to close')
      })
    }
  }

  function share (plugin: string, phase: string, hook: any): Function {
    if (phase === 'onRoute') {
      return watchingRoutes(plugin, hook, (route) => {
        if (route.config?.plugin !== undefined) return
        route.config = { ...route.config, skipsFastPath: true }
        report(plugin, 'fast path disabled for the routes that a plugin has changed')
      })
    }
    const seesRequests = requestPhases.includes(phase)
    // `onRegister` can add hooks to each group of routes.
    if (seesRequests || phase === 'onRegister') {
      root.stopFastPath()
      report(plugin, 'fast path disabled, a plugin has a hook for all routes')
    }
    return seesRequests ? forClients(plugin, hook) : hook
  }

  function report (plugin: string, message: string): void {
    if (!reported.has(plugin)) log.info({ plugin }, message)
    reported.add(plugin)
  }
}
