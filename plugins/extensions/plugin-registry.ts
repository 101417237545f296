import type { FastifyInstance } from 'fastify'
import type { Metric, Registry } from 'prom-client'
import { within } from '../../lib/deadline.ts'

/** By default, Prometheus gives up on all metrics of a node after ten seconds. */
const collectSecondsMax = 2

/** The members of a metric that a registry of prom-client uses. */
interface Scraped {
  name: string
  help: string
  type: string
  get: () => Promise<object>
  /** A registry prefers it to `get`. */
  getForPromString?: () => Promise<object>
}

/** Returns the registry of the node. A faulty metric of the plugin loses only its own samples. */
export function pluginRegistry (app: FastifyInstance, plugin: string): Registry {
  const { registry } = app.metrics

  function registerMetric (metric: Metric & Scraped): void {
    registry.registerMetric(metric)
    const read = (metric.getForPromString ?? metric.get).bind(metric)
    let isFailing = false
    metric.getForPromString = async () => {
      try {
        const result = await within(collectSecondsMax * 1000, read())
        isFailing = false
        return result
      } catch (err) {
        const { name, help, type } = metric
        if (!isFailing) app.log.error({ plugin, metric: name, err }, 'metric of a plugin failed')
        isFailing = true
        return { name, help, type, values: [] }
      }
    }
  }

  return new Proxy(registry, {
    get: (_registry, key) => key === 'registerMetric' ? registerMetric : Reflect.get(registry, key),
  })
}
