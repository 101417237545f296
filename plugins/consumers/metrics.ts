import { setTimeout as sleep } from 'node:timers/promises'
import { Gauge, type Registry } from 'prom-client'
import type { ConsumerList } from '../../model/consumer.ts'

/** A scrape waits at most this long for a survey. Prometheus gives up after 10 seconds. */
const patienceMs = 5000

/** After a slow survey, the next one starts only after this multiple of its duration. */
const restFactor = 4

type Survey = () => Promise<ConsumerList | null>

/**
 * Only the leader has values, because a consumer can report to several nodes.
 *
 * @param list returns all consumers of the cluster, or null if this node is not the leader
 */
export function consumerMetrics (registry: Registry, list: Survey): void {
  const survey = paced(list)
  registry.registerMetric(new Gauge({
    name: 'changewell_consumers',
    help: 'Consumers of the cluster by state (leader only)',
    labelNames: ['state'],
    registers: [],
    async collect () {
      const counts = (await survey())?.counts ?? {}
      this.reset()
      for (const [state, count] of Object.entries<number>(counts)) this.set({ state }, count)
    },
  }))
  registry.registerMetric(new Gauge({
    name: 'changewell_consumers_lag_seconds',
    help: 'Age of the oldest change that a reporting consumer has not applied (leader only)',
    registers: [],
    async collect () {
      const live = (await survey())?.consumers.filter(({ state }) => state !== 'silent') ?? []
      this.set(live.reduce((oldest, { lagSeconds }) => Math.max(oldest, lagSeconds), 0))
    },
  }))
}

/** Lets concurrent calls share one survey. While surveys are slow, the calls get the result of the last one. */
function paced (list: Survey): Survey {
  let last: ConsumerList | null = null
  let running: Promise<unknown> | null = null
  let restUntil = 0

  async function refresh (): Promise<void> {
    const start = performance.now()
    last = await list()
    const durationMs = performance.now() - start
    if (durationMs > patienceMs) restUntil = performance.now() + restFactor * durationMs
    running = null
  }

  return async () => {
    if (performance.now() >= restUntil) running ??= Promise.race([refresh(), sleep(patienceMs, null, { ref: false })])
    await running
    return last
  }
}
