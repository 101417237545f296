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
  function bind (plugin: any): unknown {
    if (plugin instanceof Promise) return plugin.then((module) => ({ default: bind(module) }))
    if (typeof plugin !== 'function') return plugin?.default ? bind(plugin.default) : plugin
    const bound = async (instance: FastifyInstance, options: unknown): Promise<void> => {
      if (instance !== root) Object.defineProperty(instance, 'changewell', { value: changewell })
      const app = instance === root ? ownRoot : instance
      await runStep(name, 'failed to start', () => finish(plugin, undefined, [app, options]))
    }
    Object.defineProperty(bound, 'name', { value: plugin.name || name })
    // Copies the marks of `fastify-plugin`.
    return Object.assign(bound, plugin)
  }

  extensions.loading = name
  root.register = function (this: FastifyInstance, plugin: unknown, options?: unknown) {
    return Reflect.apply(register, this, [bind(plugin), options])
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
}
