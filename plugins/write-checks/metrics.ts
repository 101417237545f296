import type { Registry } from 'prom-client'
import { eventCounter, gauge, histogram } from '../metrics/collectors.ts'
import type { WriteValidatorOptions } from './validator.ts'

const secondsBuckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30]

export function checkMetrics (
  registry: Registry, waiting: () => number
): NonNullable<WriteValidatorOptions['onCalled']> {
  const calls = eventCounter(registry, 'changewell_webhook_calls_total',
    'Calls of validation hooks by result', ['hook', 'result'])
  const seconds = histogram(registry, 'changewell_webhook_seconds',
    'Duration of calls of validation hooks, including timeouts', secondsBuckets, ['hook'])
  gauge(registry, 'changewell_webhook_waiting', 'Writes that wait for validation hooks', waiting)
  return ({ hook, result, seconds: callSeconds }) => {
    calls.inc({ hook, result })
    seconds.observe({ hook }, callSeconds)
  }
}
