import { setMaxListeners } from 'node:events'
import { get as httpGet, type IncomingMessage } from 'node:http'
import { get as httpsGet } from 'node:https'
import { withDeadline } from '../../discovery/deadline.ts'
import { serialLookupWithoutTimeout } from '../../discovery/names.ts'
import type { HealthCheck, HealthTarget } from '../../model/rollout.ts'
import { healthRequests, PlaceholderError, type HealthRequest } from './health-urls.ts'

export { namesInstances } from './health-urls.ts'

/** `failed` aborts a rollout, and `unknown` pauses it. Readers of the tenant see the reason, but not the response. */
export type Health = { result: 'good' } | { result: 'failed' | 'unknown', reason: string }

const responseBytesMax = 1024 * 1024

/** Other errors can come from a proxy, a wrong path or wrong credentials, and say nothing about the ring. */
const failureStatuses = [500, 503]

const parallelRequests = 8

/** Asks whether the consumers are healthy. Of several requests, the worst result counts. Never throws. */
export async function callHealthCheck (check: HealthCheck, target: HealthTarget, signal: AbortSignal): Promise<Health> {
  // The calls of all rollouts share the signal.
  setMaxListeners(0, signal)
  let requests: HealthRequest[]
  try {
    requests = healthRequests(check, target)
  } catch (error) {
    return unknown(error instanceof PlaceholderError ? `the URL ${error.message}` : 'the URL is invalid')
  }
  const results: Health[] = []
  const queue = requests.entries()
  let hasFailed = false
  await Promise.all(Array.from({ length: parallelRequests }, async () => {
    for (const [at, { url, program }] of queue) {
      const { health, status } = await ask(check, url, signal)
      results[at] = health.result === 'good' || program === undefined
        ? health
        : { ...health, reason: `${health.reason} (program ${JSON.stringify(program)})` }
      hasFailed ||= health.result === 'failed'
      // A server that hangs must not cost one timeout for each request.
      if (hasFailed || status === undefined) return
    }
  }))
  return results.find(({ result }) => result === 'failed') ?? results.find(({ result }) => result === 'unknown') ?? { result: 'good' }
}

export interface Answer {
  health: Health
  /** Absent if no complete response has arrived. */
  status?: number
  /** The body of a response from Prometheus. Only administrators may see parts of it. */
  body?: QueryResponse | undefined
}

/** Sends one request of a check. Never throws. */
export async function ask (check: HealthCheck, url: string, signal: AbortSignal): Promise<Answer> {
  try {
    return await withDeadline(check.timeoutMs, signal, async (combined) => {
      const response = await get(url, check.headers, combined)
      const status = response.statusCode!
      try {
        return { status, ...check.type === 'prometheus' ? await judgeQuery(response) : { health: judgeStatus(status) } }
      } finally {
        response.destroy()
      }
    })
  } catch (error) {
    const { name, code, cause } = error as NodeJS.ErrnoException
    const isTimeout = (cause as Error | undefined)?.name === 'TimeoutError'
    return { health: unknown(isTimeout ? `no response within ${check.timeoutMs} ms` : `the request failed (${code ?? name})`) }
  }
}

function get (url: string, headers: HealthCheck['headers'], signal: AbortSignal): Promise<IncomingMessage> {
  const send = new URL(url).protocol === 'https:' ? httpsGet : httpGet
  return new Promise((resolve, reject) => {
    send(url, { headers, signal, agent: false, lookup: serialLookupWithoutTimeout }, resolve)
      .on('error', reject)
      .once('close', () => reject(new Error('connection closed without a response')))
  })
}

function judgeStatus (status: number): Health {
  if (status >= 200 && status < 300) return { result: 'good' }
  return { result: failureStatuses.includes(status) ? 'failed' : 'unknown', reason: `status ${status}` }
}

type Sample = [time: number, value: string]

/** The response of an instant query: https://prometheus.io/docs/prometheus/latest/querying/api/ */
interface QueryResponse {
  status?: string
  errorType?: string
  error?: string
  /** Can be present after an error. A native histogram has no `value`. */
  data?: { resultType: 'vector', result: Array<{ value?: Sample, histogram?: unknown }> } | { resultType: 'scalar', result: Sample }
  /** Thanos, Cortex and remote reads report missing data here, in free text. PromQL reports dropped series. */
  warnings?: string[] | null
  /** VictoriaMetrics sets it if storage nodes have not responded. */
  isPartial?: boolean
}

export const noResult = 'the query has no result'

const notInstant = 'the response is not the result of an instant query'

/** Servers without the field `infos` list these hints among the warnings. */
const hint = /^(PromQL info:|\d+ more info annotations omitted$)/

async function judgeQuery (response: IncomingMessage): Promise<Answer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes > responseBytesMax) return { health: unknown('the response is larger than 1 MiB') }
    chunks.push(chunk)
  }
  const refusal = response.statusCode === 200 ? undefined : unknown(`status ${response.statusCode}`)
  try {
    const body = JSON.parse(Buffer.concat(chunks).toString()) as QueryResponse
    return { health: refusal ?? judgeResult(body), body }
  } catch {
    return { health: refusal ?? unknown(notInstant) }
  }
}

/**
 * All samples must be 1, as from a comparison with `bool`. Missing data can cause a 0 or a 1, so neither counts.
 *
 * @throws TypeError if the response has another structure
 */
function judgeResult ({ status = 'success', data, warnings, isPartial }: QueryResponse): Health {
  if (status !== 'success') return unknown('the response reports an error')
  if (isPartial === true) return unknown('the result is partial')
  if (warnings?.some((text) => !hint.test(text))) return unknown('the result has warnings and can be incomplete; run the query to read them')
  if (data?.resultType !== 'scalar' && data?.resultType !== 'vector') return unknown(notInstant)
  const samples = data.resultType === 'scalar' ? [{ value: data.result }] : data.result
  if (samples.length === 0) return unknown(noResult)
  if (samples.some(({ histogram }) => histogram != null)) return unknown('the query returns a histogram; compare a number, such as its quantile')
  const values = samples.map(({ value }) => value![1])
  if (values.includes('NaN')) return unknown('the query returns NaN, for example from 0 / 0')
  if (values.some((value) => value !== '0' && value !== '1')) return unknown('the query returns other values than 0 and 1; use a comparison with bool')
  return values.includes('0') ? { result: 'failed', reason: 'the query returns 0' } : { result: 'good' }
}

function unknown (reason: string): Health {
  return { result: 'unknown', reason }
}
