import { setMaxListeners } from 'node:events'
import { get as httpGet, type IncomingMessage } from 'node:http'
import { get as httpsGet } from 'node:https'
import { withDeadline } from '../../../../lib/deadline.ts'
import { serialLookupWithoutTimeout } from '../../../../discovery/names.ts'
import type { HealthCheck, HealthTarget } from '../../../../model/rollout-record.ts'
import type { HealthResult } from '../../../../model/rollout/health-log.ts'
import { healthRequests, PlaceholderError, type HealthRequest } from './health-urls.ts'

const responseBytesMax = 1024 * 1024

/**
 * Other errors can come from a proxy, a wrong path or wrong credentials, and say nothing about the
 * consumers.
 */
const failureStatuses = [500, 503]

const parallelRequests = 8

/**
 * Asks whether the consumers are healthy. Of several requests, the worst result counts. Never
 * throws.
 */
export async function callHealthCheck (
  check: HealthCheck, target: HealthTarget, signal: AbortSignal
): Promise<HealthResult> {
  // The calls of all rollouts share the signal.
  setMaxListeners(0, signal)
  let requests: HealthRequest[]
  try {
    requests = healthRequests(check, target)
  } catch (error) {
    if (error instanceof PlaceholderError) return unknown(`the URL ${error.message}`)
    return unknown('the URL is invalid')
  }
  return worstOf(await askAll(check, requests, signal))
}

/** Returns the results in the order of the requests. Stops early if the rest cannot matter. */
async function askAll (
  check: HealthCheck, requests: HealthRequest[], signal: AbortSignal
): Promise<HealthResult[]> {
  const results: HealthResult[] = []
  // The workers share this iterator, so each request is sent once.
  const queue = requests.entries()
  let hasFailed = false

  async function work (): Promise<void> {
    for (const [at, { url, program }] of queue) {
      const { health, status } = await ask(check, url, signal)
      results[at] = withProgram(health, program)
      if (health.result === 'failed') hasFailed = true
      // A server that hangs must not cost one timeout for each request.
      const isUnanswered = status === undefined
      if (hasFailed || isUnanswered) return
    }
  }

  await Promise.all(Array.from({ length: parallelRequests }, work))
  return results
}

function withProgram (health: HealthResult, program: string | undefined): HealthResult {
  if (health.result === 'good' || program === undefined) return health
  return { ...health, reason: `${health.reason} (program ${JSON.stringify(program)})` }
}

function worstOf (results: HealthResult[]): HealthResult {
  const firstFailed = results.find(({ result }) => result === 'failed')
  const firstUnknown = results.find(({ result }) => result === 'unknown')
  return firstFailed ?? firstUnknown ?? { result: 'good' }
}

export interface Answer {
  health: HealthResult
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
        if (check.type === 'prometheus') return { status, ...await judgeQuery(response) }
        return { status, health: judgeStatus(status) }
      } finally {
        response.destroy()
      }
    })
  } catch (error) {
    const { name, code, cause } = error as NodeJS.ErrnoException
    const isTimeout = (cause as Error | undefined)?.name === 'TimeoutError'
    if (isTimeout) return { health: unknown(`no response within ${check.timeoutMs} ms`) }
    return { health: unknown(`the request failed (${code ?? name})`) }
  }
}

function get (
  url: string, headers: HealthCheck['headers'], signal: AbortSignal
): Promise<IncomingMessage> {
  const send = new URL(url).protocol === 'https:' ? httpsGet : httpGet
  return new Promise((resolve, reject) => {
    send(url, { headers, signal, agent: false, lookup: serialLookupWithoutTimeout }, resolve)
      .on('error', reject)
      .once('close', () => reject(new Error('connection closed without a response')))
  })
}

function judgeStatus (status: number): HealthResult {
  if (status >= 200 && status < 300) return { result: 'good' }
  const result = failureStatuses.includes(status) ? 'failed' : 'unknown'
  return { result, reason: `status ${status}` }
}

type Sample = [time: number, value: string]

/** A native histogram has no `value`. */
interface Series {
  value?: Sample
  histogram?: unknown
}

/** The response of an instant query: https://prometheus.io/docs/prometheus/latest/querying/api/ */
interface QueryResponse {
  status?: string
  errorType?: string
  error?: string
  /** Can be present after an error. */
  data?: { resultType: 'vector', result: Series[] } | { resultType: 'scalar', result: Sample }
  /**
   * Thanos, Cortex and remote reads report missing data here, in free text. PromQL reports dropped
   * series.
   */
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
  // The body of an error is parsed too, because an administrator can test a check and read it.
  const refusal = response.statusCode === 200 ? undefined : unknown(`status ${response.statusCode}`)
  try {
    const body = JSON.parse(Buffer.concat(chunks).toString()) as QueryResponse
    return { health: refusal ?? judgeResult(body), body }
  } catch {
    return { health: refusal ?? unknown(notInstant) }
  }
}

/**
 * All samples must be 1, as from a comparison with `bool`. Missing data can cause a 0 or a 1, so
 * neither counts in an incomplete result.
 *
 * @throws TypeError if the response has another structure
 */
function judgeResult (
  { status = 'success', data, warnings, isPartial }: QueryResponse
): HealthResult {
  if (status !== 'success') return unknown('the response reports an error')
  if (isPartial === true) return unknown('the result is partial')
  if (warnings?.some((text) => !hint.test(text))) {
    return unknown('the result has warnings and can be incomplete; run the query to read them')
  }
  if (data?.resultType === 'scalar') return judgeSeries([{ value: data.result }])
  if (data?.resultType === 'vector') return judgeSeries(data.result)
  return unknown(notInstant)
}

function judgeSeries (series: Series[]): HealthResult {
  if (series.length === 0) return unknown(noResult)
  if (series.some(({ histogram }) => histogram != null)) {
    return unknown('the query returns a histogram; compare a number, such as its quantile')
  }
  const values = series.map(({ value }) => value![1])
  if (values.includes('NaN')) return unknown('the query returns NaN, for example from 0 / 0')
  if (values.some((value) => value !== '0' && value !== '1')) {
    return unknown('the query returns other values than 0 and 1; use a comparison with bool')
  }
  if (values.includes('0')) return { result: 'failed', reason: 'the query returns 0' }
  return { result: 'good' }
}

function unknown (reason: string): HealthResult {
  return { result: 'unknown', reason }
}
