import { setTimeout as sleep } from 'node:timers/promises'
import { Gauge, type Registry } from 'prom-client'
import { conditionOf, isLive, readinessStates, type Consumer, type ConsumerList } from '../../../../model/consumer.ts'
import type { FailingPrograms } from '../../../../model/failing-program.ts'
import type { Metrics } from '../../../metrics/index.ts'

/** A scrape waits at most this long for a survey. Prometheus gives up after 10 seconds. */
const patienceMs = 5000

/** After a slow survey, the next one starts only after this multiple of its duration. */
const restFactor = 4

type Survey<Result> = () => Promise<Result | null>

/**
 * Only the leader has values, because a consumer can report to several nodes.
 *
 * @param list returns all consumers of the cluster, or null if this node is not the leader
 */
export function consumerMetrics (registry: Registry, list: Survey<ConsumerList>): void {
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
      const lagging = (await survey())?.consumers.filter(hasKnownLag) ?? []
      this.set(lagging.reduce((oldest, { lagSeconds }) => Math.max(oldest, lagSeconds), 0))
    },
  }))
  registry.registerMetric(new Gauge({
    name: 'changewell_consumers_readiness',
    help: 'Running consumers with a readiness probe, by its state (leader only)',
    labelNames: ['state'],
    registers: [],
    async collect () {
      const live = (await survey())?.consumers.filter(isLive)
      this.reset()
      if (live === undefined) return
      for (const state of readinessStates) {
        this.set({ state }, live.filter(({ readiness }) => readiness?.state === state).length)
      }
    },
  }))
  registry.registerMetric(new Gauge({
    name: 'changewell_consumers_jobs',
    help: 'Running consumers that are jobs (leader only)',
    registers: [],
    async collect () {
      const live = (await survey())?.consumers.filter(isLive) ?? []
      this.set(live.filter(({ job }) => job).length)
    },
  }))
}

/** Until its first probe passes, a process reports revision 0, so its lag has the age of its tenant. */
function hasKnownLag (consumer: Consumer): boolean {
  return !['silent', 'starting', 'unready'].includes(conditionOf(consumer))
}

/** @param find returns the failing programs of the cluster, or null if this node is not the leader */
export function failureMetrics ({ registry, namingRegistry }: Metrics, find: Survey<FailingPrograms>): void {
  const survey = paced(find)
  registry.registerMetric(new Gauge({
    name: 'changewell_failing_programs',
    help: 'Programs with instances that reject their values, have failed, stay unready or crash (leader only)',
    registers: [],
    async collect () { this.set((await survey())?.programCount ?? 0) },
  }))
  namingRegistry.registerMetric(new Gauge({
    name: 'changewell_failing_instances',
    help: 'Instances that reject their values, have failed, stay unready or crash, for at most 100 programs (leader only)',
    labelNames: ['tenant', 'program'],
    registers: [],
    async collect () {
      const programs = (await survey())?.programs ?? []
      this.reset()
      for (const { tenant, name, instances } of programs) this.set({ tenant, program: name }, instances)
    },
  }))
}

/** Lets concurrent calls share one survey. While surveys are slow, the calls get the result of the last one. */
function paced<Result> (list: Survey<Result>): Survey<Result> {
  let last: Result | null = null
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
