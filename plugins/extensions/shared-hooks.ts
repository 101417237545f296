/*
 * A plugin with `fastify-plugin` shares its hooks with all routes. Such a hook must see each
 * request of a client, so its routes leave the fast path. It must not see the calls of plugins: a
 * hook that reads a key would call itself, and a rate limit would stop the tasks of other plugins.
 */
import type { FastifyInstance, FastifyRequest, RouteOptions } from 'fastify'

type Hook = (this: FastifyInstance, request: FastifyRequest, ...rest: any[]) => unknown
type RouteHook = (this: FastifyInstance, route: RouteOptions) => void

export const requestPhases = [
  'onRequest', 'preParsing', 'preValidation', 'preHandler', 'preSerialization', 'onSend',
  'onResponse', 'onError', 'onTimeout', 'onRequestAbort',
]

function isCall ({ raw }: FastifyRequest): boolean {
  return raw.principal !== undefined
}

/** Runs a hook only for clients. While it runs, an error of the request belongs to its plugin. */
export function forClients (plugin: string, hook: Hook): Hook {
  // Unlike a new function, a proxy keeps the name and the parameters, which Fastify checks.
  return new Proxy(hook, {
    apply (_hook, instance: FastifyInstance, [request, ...rest]: Parameters<Hook>) {
      const done = rest.pop()
      if (isCall(request)) return void done()
      const { raw } = request
      const outer = raw.runningPlugin
      raw.runningPlugin = plugin
      const result = hook.call(instance, request, ...rest, (error: unknown, payload: unknown) => {
        if (!error) raw.runningPlugin = outer
        done(error, payload)
      })
      if (!(result instanceof Promise)) return result
      return result.then((payload) => {
        raw.runningPlugin = outer
        return payload
      })
    },
  })
}

function forCalls (hook: Hook): Hook {
  return function (request, ...rest) {
    return isCall(request) ? hook.call(this, request, ...rest) : void rest.at(-1)()
  }
}

/** Wraps an `onRoute` hook, so that the hooks and the handler that it sets run only for clients. */
export function watchingRoutes (
  plugin: string, hook: RouteHook, onChanged: (route: RouteOptions) => void
): RouteHook {
  return function (route) {
    const before = { ...route }
    // The hook may append to a list, which GET and HEAD share.
    for (const phase of requestPhases) {
      if (Array.isArray(Reflect.get(route, phase))) Reflect.set(route, phase, hooksOf(route, phase))
    }
    hook.call(this, route)
    for (const phase of requestPhases) separateHooks(plugin, phase, before, route)
    const { handler } = route
    if (handler !== before.handler && route.config?.plugin === undefined) {
      route.handler = function (request, reply) {
        return (isCall(request) ? before.handler : handler).call(this, request, reply)
      }
    }
    const isChanged = Object.entries(route)
      .some(([key, value]) => value !== Reflect.get(before, key))
    if (isChanged) onChanged(route)
  }
}

/** Calls keep the earlier hooks, even if the plugin has replaced them with its wrappers. */
function separateHooks (
  plugin: string, phase: string, before: RouteOptions, route: RouteOptions
): void {
  const earlier = hooksOf(before, phase)
  const current = hooksOf(route, phase)
  const removed = earlier.filter((hook) => !current.includes(hook))
  const kept = current.map((hook) => earlier.includes(hook) ? hook : forClients(plugin, hook))
  const isSame = removed.length === 0 && current.length === earlier.length
  if (isSame) Reflect.set(route, phase, Reflect.get(before, phase))
  else Reflect.set(route, phase, [...removed.map(forCalls), ...kept])
}

function hooksOf (route: RouteOptions, phase: string): Hook[] {
  return [Reflect.get(route, phase) ?? []].flat()
}
