import type { FastifyInstance } from 'fastify'
import type { NamedPlugin } from './import-plugins.ts'
import type { Changewell } from './interface.ts'
import { finish, messageOf, PluginError, runStep } from './plugin-error.ts'

/**
 * Registers a plugin. It and all plugins that it registers get the same `app.changewell`.
 *
 * @throws PluginError
 */
export async function registerPlugin (
  root: FastifyInstance, { name, main }: NamedPlugin, changewell: Changewell
): Promise<void> {
  const { register, extensions } = root
  // All plugins with `fastify-plugin` get the root instance, but each one has its own name.
  const ownRoot = new Proxy(root, {
    get: (_root, key) => key === 'changewell' ? changewell : Reflect.get(root, key),
  })

  /** Fastify accepts a function, a module, or the promise of a module. */
  function bind (plugin: any, options: unknown): unknown {
    if (plugin instanceof Promise) {
      return plugin.then((module) => ({ default: bind(module, options) }))
    }
    if (typeof plugin !== 'function') {
      return plugin?.default ? bind(plugin.default, options) : plugin
    }
    const bound = async (instance: FastifyInstance): Promise<void> => {
      if (instance !== root) Object.defineProperty(instance, 'changewell', { value: changewell })
      const app = instance === root ? ownRoot : instance
      const result = await runStep(name, 'failed to start', () => (
        finish(plugin, undefined, [app, typeof options === 'function' ? options(app) : options])))
      if (plugin === main && typeof result === 'function') {
        throw new PluginError(name, 'returns a function. Export the plugin, not its factory.')
      }
    }
    Object.defineProperty(bound, 'name', { value: plugin.name || name })
    // Copies the marks of `fastify-plugin`.
    return Object.assign(bound, plugin)
  }

  extensions.loading = name
  root.register = function (this: FastifyInstance, plugin: unknown, options?: unknown) {
    // Fastify would call a function for the options before the instance has `changewell`.
    const fixedOptions = typeof options === 'function' ? {} : options
    return Reflect.apply(register, this, [bind(plugin, options ?? {}), fixedOptions])
  }
  try {
    await root.register(main as () => Promise<void>)
  } catch (error) {
    if (error instanceof PluginError) throw error
    throw new PluginError(name, `failed to start: ${messageOf(error)}`, error)
  } finally {
    extensions.loading = null
    root.register = register
  }
  // The node adds this one later, so that its listeners close before the plugins.
  if (root.hasDecorator('listeners')) {
    throw new PluginError(name, 'adds the decorator "listeners", which the node needs. Rename it.')
  }
  // With such a listener, Node.js keeps all requests with the header `Upgrade` from the routes.
  if (root.server.listenerCount('upgrade') > 0) {
    throw new PluginError(name, 'listens for "upgrade", which would break the WebSockets of ' +
      'the feed. Open a server of your own for WebSockets.')
  }
}
