/* The known names of metrics and labels. docs/reference/request-metrics.md lists them. */

export interface Family {
  /** The metric that counts requests by status: a counter, a histogram or a summary. */
  name: string
  /** The histogram of the durations, if it is another metric. */
  durations?: string
  /** The unit of the durations, if it is not a second. */
  unitSeconds?: number
}

export const caddyFamily: Family = { name: 'caddy_http_request_duration_seconds' }

/** Several families can count the same request, so only the first one of a page is used. */
export const families: Family[] = [
  // Micrometer
  { name: 'http_server_requests_seconds' },
  // OpenTelemetry. Its exporter for JavaScript adds no unit to a name.
  { name: 'http_server_request_duration_seconds' },
  { name: 'http_server_request_duration' },
  { name: 'http_server_duration_milliseconds', unitSeconds: 0.001 },
  { name: 'http_server_duration_seconds' },
  { name: 'http_server_duration', unitSeconds: 0.001 },
  caddyFamily,
  { name: 'flask_http_request_duration_seconds' },
  {
    name: 'django_http_responses_total_by_status_view_method_total',
    durations: 'django_http_requests_latency_seconds_by_view_method',
  },
  // The usual names with the Prometheus clients, also in Fastify and FastAPI
  { name: 'http_request_duration_seconds' },
  { name: 'http_requests_total', durations: 'http_request_duration_seconds' },
  { name: 'http_request_summary_seconds' },
]

export const statusLabels = [
  'http_response_status_code', 'http_status_code', 'status_code', 'code', 'status', 'http_status',
  'statusCode',
]

export const pathLabels = [
  'http_route', 'uri', 'route', 'path', 'handler', 'endpoint', 'url', 'url_path', 'url_rule',
  'http_target', 'view',
]

export const outcomes = ['served', 'refused', 'failed'] as const

export type Outcome = typeof outcomes[number]

/** Returns undefined if no label has a status, such as `503` or `5xx`. */
export function outcomeOf (labels: Map<string, string>): Outcome | undefined {
  for (const name of statusLabels) {
    const status = labels.get(name)
    if (status === undefined || !/^[1-5](\d\d|xx)$/i.test(status)) continue
    if (status.startsWith('5')) return 'failed'
    return status.startsWith('4') ? 'refused' : 'served'
  }
  return undefined
}
