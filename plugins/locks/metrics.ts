import type { Registry } from 'prom-client'
import { eventCounter, gauge, histogram } from '../metrics/collectors.ts'
import type { LockManager, LockManagerOptions } from './manager.ts'

const secondsBuckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/** Measures only writes that had to wait. Timing every write would cost more than locking. */
export function lockMetrics (registry: Registry, manager: () => LockManager): NonNullable<LockManagerOptions['onWaited']> {
  const waits = eventCounter(registry, 'changewell_lock_waits_total', 'Writes that waited for locks, by result', ['result'])
  const seconds = histogram(registry, 'changewell_lock_wait_seconds', 'Wait time of writes that waited for locks', secondsBuckets)
  gauge(registry, 'changewell_locks_held', 'Writes that hold locks. Reported by the leader.', () => manager().held)
  gauge(registry, 'changewell_lock_waiters', 'Writes that wait for locks. Reported by the leader.', () => manager().waiting)
  return ({ result, seconds: waitSeconds }) => {
    waits.inc({ result })
    seconds.observe(waitSeconds)
  }
}
