import { Counter, Gauge, Histogram, type Registry } from 'prom-client'

type Samples<Label extends string> = Iterable<readonly [Record<Label, string>, number]>

/** Registers a gauge that reads its value when the metrics are requested. */
export function gauge (registry: Registry, name: string, help: string, read: () => number): void {
  registry.registerMetric(new Gauge({ name, help, registers: [], collect () { this.set(read()) } }))
}

/** Like `gauge`, but waits for the value. The gauge has no sample while the value is null. */
export function optionalGauge (
  registry: Registry, name: string, help: string, read: () => Promise<number | null>
): void {
  async function collect (this: Gauge): Promise<void> {
    const value = await read()
    if (value === null) this.remove()
    else this.set(value)
  }
  registry.registerMetric(new Gauge({ name, help, registers: [], collect }))
}

/** Like `gauge`, but with labels. A sample disappears when `read` no longer returns it. */
export function labeledGauge<Label extends string> (
  registry: Registry, name: string, help: string, labelNames: Label[], read: () => Samples<Label>
): void {
  function collect (this: Gauge<Label>): void {
    this.reset()
    for (const [labels, value] of read()) this.set(labels, value)
  }
  registry.registerMetric(new Gauge({ name, help, labelNames, registers: [], collect }))
}

/** Registers a counter with labels that reads its counts when the metrics are requested. */
export function counter<Label extends string> (
  registry: Registry, name: string, help: string, labelNames: Label[], read: () => Samples<Label>
): void {
  function collect (this: Counter<Label>): void {
    this.reset()
    for (const [labels, count] of read()) this.inc(labels, count)
  }
  registry.registerMetric(new Counter({ name, help, labelNames, registers: [], collect }))
}

/** Registers a counter that the caller increments. */
export function eventCounter<Label extends string = never> (
  registry: Registry, name: string, help: string, labelNames: Label[] = []
): Counter<Label> {
  return new Counter({ name, help, labelNames, registers: [registry] })
}

export function histogram<Label extends string = never> (
  registry: Registry, name: string, help: string, buckets: number[], labelNames: Label[] = []
): Histogram<Label> {
  return new Histogram({ name, help, buckets, labelNames, registers: [registry] })
}
