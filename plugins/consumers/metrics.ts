import { Gauge, type Registry } from 'prom-client'
import type { ConsumerList } from '../../model/consumer.ts'

/**
 * Only the leader has values, because a consumer can report to several nodes.
 *
 * @param list returns all consumers of the cluster, or null if this node is not the leader
 */
export function consumerMetrics (registry: Registry, list: () => Promise<ConsumerList | null>): void {
  // Both metrics of one request share the survey.
  let running: Promise<ConsumerList | null> | undefined
  const survey = (): Promise<ConsumerList | null> => (running ??= list().finally(() => { running = undefined }))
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
