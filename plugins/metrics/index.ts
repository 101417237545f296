import { promisify } from 'node:util'
import type { FastifyInstance, FastifyReply, FastifyRequest, RouteOptions } from 'fastify'
import fp from 'fastify-plugin'
import { collectDefaultMetrics, Gauge, Registry } from 'prom-client'
import { registerMeters, RouteMeter } from './request-meter.ts'

declare module 'fastify' {
  interface FastifyInstance {
    metrics: Metrics
  }
  interface FastifyRequest {
    /** True for requests that wait for a change. The metrics do not include the duration of these requests. */
    blocked: boolean
  }
  interface FastifyContextConfig {
    /** True for routes with streams or long polls. Usually, the client ends these requests. */
    longLived?: boolean
  }
}

export interface Metrics {
  /** Returns the meter of a route, for requests that do not pass through Fastify. */
  meterOf: (method: string, route: string) => RouteMeter
  /** Registry for the metrics of other plugins. Their names start with `changewell_`. */
  registry: Registry
  /** Registry for metrics with the names of tenants. The role `metrics` of anonymous callers does not show them. */
  namingRegistry: Registry
  /** Counts a response that triggers no Fastify hook, such as the response to a malformed request. */
  countUnrouted: (method: string, status: number) => void
}

/** Status in the metrics if the client disconnected before the response. nginx uses the same status in its logs. */
const clientClosedRequest = 499

let processRegistry: Registry | undefined

/** Measures requests to all routes that are registered later. */
async function metrics (app: FastifyInstance) {
  const registry = Registry.merge([processMetrics()])
  const { meters, countUnrouted } = measureRequests(app)
  const meterOf: Metrics['meterOf'] = (method, route) => (
    meters.find((meter) => meter.method === method && meter.route === route)!)
  app.decorate('metrics', { registry, namingRegistry: new Registry(), countUnrouted, meterOf })
  app.decorateRequest('blocked', false)
  registerMeters(registry, meters)
  new Gauge({
    name: 'changewell_http_connections',
    help: 'Open connections',
    registers: [registry],
    async collect () { this.set(await promisify(app.server.getConnections).call(app.server)) },
  }).set(0)
}

/** All nodes of a process share these metrics, because their observers cannot be stopped. */
function processMetrics (): Registry {
  if (processRegistry === undefined) {
    processRegistry = new Registry()
    collectDefaultMetrics({ register: processRegistry })
  }
  return processRegistry
}

/** Creates one meter per route, and one per method for requests without a route. */
function measureRequests (app: FastifyInstance): { meters: readonly RouteMeter[], countUnrouted: Metrics['countUnrouted'] } {
  const meters: RouteMeter[] = []
  const meterFor = (method: string, route: string) => {
    const meter = new RouteMeter(method, route)
    meters.push(meter)
    return meter
  }
  // One hook per route avoids a lookup for each request.
  app.addHook('onRoute', (route) => {
    const meter = meterFor(String(route.method), route.url)
    if (route.config?.longLived === true) countAbortedResponses(route, meter)
    route.onResponse = [...[route.onResponse ?? []].flat(), (request, reply, done) => {
      measure(meter, request, reply)
      done()
    }]
  })
  const unrouted = new Map<string, RouteMeter>()
  const unroutedMeter = (method: string) => {
    if (!unrouted.has(method)) unrouted.set(method, meterFor(method, 'none'))
    return unrouted.get(method)!
  }
  app.addHook('onResponse', (request, reply, done) => {
    if (request.is404) measure(unroutedMeter(request.method), request, reply)
    done()
  })
  return { meters, countUnrouted: (method, status) => unroutedMeter(method).count(status) }
}

/** Counts responses that the client aborted, such as most streams. Fastify calls no hook for aborted responses. */
function countAbortedResponses (route: RouteOptions, meter: RouteMeter): void {
  route.onRequest = [...[route.onRequest ?? []].flat(), (_request, { raw }, done) => {
    raw.once('close', () => {
      if (!raw.writableFinished) meter.count(raw.headersSent ? raw.statusCode : clientClosedRequest)
    })
    done()
  }]
}

function measure (meter: RouteMeter, request: FastifyRequest, reply: FastifyReply): void {
  meter.count(reply.statusCode)
  if (!request.blocked) meter.time(reply.elapsedTime / 1000)
}

export default fp(metrics, { name: 'metrics', fastify: '5.x' })
