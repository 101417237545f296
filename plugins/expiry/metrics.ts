import { Counter, Histogram, type Registry } from 'prom-client'
import type { Database } from '../../storage/database/database.ts'
import { gauge } from '../metrics/collectors.ts'
import type { ExpirerOptions } from './expirer.ts'

interface ExpiryMetrics {
  onExpired: NonNullable<ExpirerOptions['onExpired']>
  onRenewed: () => void
}

export function expiryMetrics (registry: Registry, database: Database): ExpiryMetrics {
  const registers = [registry]
  const expired = new Counter({
    name: 'changewell_expirations_total', help: 'Keys and leases whose time has ended, by kind. Reported by the leader.', labelNames: ['kind'], registers,
  })
  const delay = new Histogram({
    name: 'changewell_expiry_delay_seconds',
    help: 'Time from the deadline of a key until the leader proposes its deletion',
    buckets: [0.025, 0.05, 0.1, 0.25, 1, 5, 30],
    registers,
  })
  const renewals = new Counter({ name: 'changewell_lease_renewals_total', help: 'Renewals of leases through this node', registers })
  gauge(registry, 'changewell_leases', 'Leases in the cluster', () => database.leases.byId.size)
  gauge(registry, 'changewell_leased_keys', 'Keys that belong to a lease', () => database.leases.keyCount)
  return {
    onExpired ({ keys, leases, delayMs }) {
      expired.inc({ kind: 'key' }, keys)
      expired.inc({ kind: 'lease' }, leases)
      if (keys > 0) delay.observe(delayMs / 1000)
    },
    onRenewed: () => renewals.inc(),
  }
}
