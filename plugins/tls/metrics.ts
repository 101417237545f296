import type { Registry } from 'prom-client'
import { counter, labeledGauge } from '../metrics/collectors.ts'
import { subjectOf } from './certificates.ts'
import type { Credentials } from './credentials.ts'

export function tlsMetrics (registry: Registry, all: readonly Credentials[]): void {
  labeledGauge(registry, 'changewell_tls_expiry_days', 'Days until a certificate expires, by use, kind and subject (negative after expiry)', ['use', 'kind', 'subject'], () => {
    const now = Date.now()
    // Two certificates can have the same subject during a rotation. The metric then shows the later of the two expiry
    // dates.
    const days = new Map<string, { labels: { use: string, kind: string, subject: string }, value: number }>()
    for (const { use, certificates } of all) {
      for (const { kind, certificate } of certificates) {
        const labels = { use, kind, subject: subjectOf(certificate) }
        const value = (Date.parse(certificate.validTo) - now) / 86_400_000
        const key = JSON.stringify(labels)
        if (value > (days.get(key)?.value ?? -Infinity)) days.set(key, { labels, value })
      }
    }
    return [...days.values()].map(({ labels, value }) => [labels, value])
  })
  counter(registry, 'changewell_tls_reloads_total', 'Reloads of certificates, keys and CA bundles, by use and result', ['use', 'result'], () => (
    all.flatMap(({ use, counts }) => (
      Object.entries(counts).map(([result, count]) => [{ use, result }, count] as const)))))
  counter(registry, 'changewell_tls_handshakes_failed_total', 'Failed TLS handshakes, by use (clients or peers)', ['use'], () => (
    all.map(({ use, failedHandshakes }) => [{ use }, failedHandshakes])))
}
