import type { Registry } from 'prom-client'
import { eventCounter, gauge, histogram } from '../metrics/collectors.ts'
import type { Queue, Result } from './queue.ts'

const secondsBuckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 60, 600, 3600]

/** Returns a function that measures the writes that leave the queue. */
export function queueMetrics (registry: Registry, queue: () => Queue): (result: Result, seconds: number) => void {
  const done = eventCounter(registry, 'changewell_queue_done_total', 'Writes that left the queue, by outcome', ['outcome'])
  const wait = histogram(registry, 'changewell_queue_wait_seconds', 'Time that writes spend in the queue', secondsBuckets)
  gauge(registry, 'changewell_queue_writes', 'Writes in this node\'s queue', () => queue().items.length)
  gauge(registry, 'changewell_queue_bytes', 'Size of this node\'s queue', () => queue().bytes)
  gauge(registry, 'changewell_queue_oldest_seconds', 'Age of the oldest write in the queue', () => {
    const [oldest] = queue().items
    return oldest === undefined ? 0 : Math.max(0, (Date.now() - oldest.acceptedAt) / 1000)
  })
  return (result, seconds) => {
    done.inc({ outcome: result })
    wait.observe(seconds)
  }
}
