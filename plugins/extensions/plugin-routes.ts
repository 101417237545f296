import type { FastifyInstance, RouteOptions } from 'fastify'
import { messageOf, PluginError } from './plugin-error.ts'

/** The routes that the plugins of users have added. */
export class PluginRoutes {
  readonly list: RouteOptions[] = []
  readonly #instances = new Set<FastifyInstance>()

  /** The schemas from `addSchema` to which the routes can refer. */
  get sharedSchemas (): unknown[] {
    const byId = [...this.#instances].map((instance) => instance.getSchemas())
    return Object.values(Object.assign({}, ...byId))
  }

  /** Completes the access rule of a new route. */
  add (plugin: string, route: RouteOptions, instance: FastifyInstance): void {
    const role = route.config?.role ?? 'admin'
    const tenant = role === 'read' || role === 'write' ? 'path' : undefined
    route.config = { ...route.config, role, tenant, plugin }
    // Fastify changes the URL in these options for the variant with a slash at its end.
    this.list.push({ ...route })
    this.#instances.add(instance)
  }

  /** @throws PluginError if a plugin would get requests for this route of the node */
  assertFree ({ method, url }: RouteOptions): void {
    const rival = this.list.find((route) => (
      [route.method].flat().some((each) => [method].flat().includes(each)) &&
      takesRequests(route.url, url)))
    if (rival === undefined) return
    const plugin = rival.config!.plugin!
    throw new PluginError(plugin, `cannot add the route ${method} ${rival.url}, because the node ` +
      `has the route ${url}. Choose another path, such as one below /plugins/${plugin}.`)
  }

  /** Fastify compiles schemas after all plugins have loaded, and its errors name only the route. */
  withPlugin (error: unknown): unknown {
    const message = messageOf(error)
    const route = this.list.find(({ method, url }) => message.includes(`${method}: ${url},`))
    if (route === undefined) return error
    return new PluginError(route.config!.plugin!, `failed to start: ${message}`, error)
  }
}

/** The router prefers a fixed segment to a parameter, and a parameter to a wildcard. */
const ranks = { wildcard: 0, parameter: 1, fixed: 2 }

function rankOf (segment: string): number {
  if (segment === '*') return ranks.wildcard
  return /[:*]/.test(segment) ? ranks.parameter : ranks.fixed
}

/** Returns true if a request can match both paths, and the router does not prefer `own`. */
function takesRequests (foreign: string, own: string): boolean {
  const theirs = foreign.split('/')
  const ours = own.split('/')
  let lead = 0
  for (const [at, our] of ours.entries()) {
    const their = theirs[at]
    if (their === undefined) return false
    lead ||= rankOf(their) - rankOf(our)
    if (our === '*' || their === '*') return lead >= 0
    if (rankOf(our) === ranks.fixed && rankOf(their) === ranks.fixed && our !== their) return false
  }
  return theirs.length === ours.length && lead >= 0
}
