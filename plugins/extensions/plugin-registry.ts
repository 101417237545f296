import type { FastifyInstance } from 'fastify'
import type { Metric, Registry } from 'prom-client'
import { within } from '../../lib/deadline.ts'

/** By default, Prometheus gives up on all metrics of a node after ten seconds. */
const collectSecondsMax = 2

/** A registry calls this method for each of its metrics. The types of prom-client omit it. */
interface Rendering {
  getMetricsAsString: (metric: Metric & { name: string }) => Promise<string>
}

/**
 * Returns the registry of the node, in which a faulty metric of the plugin does not affect the
 * others. The metric itself stays unchanged, because other registries can have it too.
 */
export function pluginRegistry (app: FastifyInstance, plugin: string): Registry {
  const registry = app.metrics.registry as Registry & Rendering
  const render = registry.getMetricsAsString.bind(registry)
  const own = new WeakSet<Metric>()
  const failing = new WeakSet<Metric>()

  registry.getMetricsAsString = async (metric) => {
    if (!own.has(metric)) return await render(metric)
    try {
      const text = await within(collectSecondsMax * 1000, render(metric))
      failing.delete(metric)
      return text
    } catch (err) {
      if (!failing.has(metric)) {
        app.log.error({ plugin, metric: metric.name, err }, 'metric of a plugin failed')
      }
      failing.add(metric)
      return ''
    }
  }

  function registerMetric (metric: Metric): void {
    registry.registerMetric(metric)
    own.add(metric)
  }

  return new Proxy(registry, {
    get: (_registry, key) => key === 'registerMetric' ? registerMetric : Reflect.get(registry, key),
  })
}
