import type { IncomingHttpHeaders } from 'node:http'
import { Attempts } from './attempts.ts'
import { Backoff } from './backoff.ts'
import { assertTimeout } from './checks.ts'
import { ChangewellError, dependsOnNode, isTemporary } from './error.ts'
import { bodyOf, type Http, type RequestOptions } from './http.ts'
import { keepAlive, withLimit } from './wait.ts'

export const timeoutMsDefault = 30_000

/** The first attempt of a request for a lease or a lock. A frozen node must not use up the time of the lease. */
export const quickAttemptMs = 2000

export interface RetryOptions extends RequestOptions {
  /** Time limit for all attempts. */
  timeoutMs?: number | undefined
  /** Time limit of the first attempt. It doubles whenever it ends, so that a slow node gets enough time. */
  attemptMs?: number
  /** If true, the request does not keep the process running. */
  isBackground?: boolean
}

export interface Received {
  text: string
  headers: IncomingHttpHeaders
  /** The start of the successful attempt, as `performance.now()`. */
  sentAt: number
}

/**
 * Sends a request, and repeats it on other nodes after temporary errors. A request with a body counts as a write.
 *
 * @param read converts the response. It throws SyntaxError if the response is not from a node.
 * @throws ChangewellError; the reason of the signal when it aborts
 */
export async function request<Result> (
  http: Http, path: string, options: RetryOptions, read: (received: Received) => Result
): Promise<Result> {
  const { timeoutMs = timeoutMsDefault } = options
  let { attemptMs } = options
  assertTimeout(timeoutMs)
  const attempts = new Attempts(options.body !== undefined)
  const backoff = new Backoff(http.pauses)
  const response = withLimit(options.signal, timeoutMs, async (limit) => {
    while (!limit.aborted) {
      const node = http.nodes.current
      const sentAt = performance.now()
      try {
        const result = await withLimit(limit, attemptMs, async (signal) => {
          signal.addEventListener('abort', () => { if (attemptMs !== undefined) attemptMs = Math.min(2 * attemptMs, timeoutMs) })
          const response = await http.send(node, path, { ...options, signal, onSend: () => attempts.sent() })
          return read({ text: await bodyOf(response), headers: response.headers, sentAt })
        })
        backoff.succeeded()
        return result
      } catch (error) {
        if (limit.aborted) break
        const problem = ChangewellError.from(error)
        if (!isTemporary(problem)) throw attempts.rejection(problem)
        attempts.failed(problem)
        if (dependsOnNode(problem)) http.nodes.skip(node)
        await backoff.pause(problem.retryAfterMs, { signal: limit })
      }
    }
    options.signal?.throwIfAborted()
    throw attempts.timeout()
  })
  return options.isBackground === true ? response : keepAlive(response)
}

/**
 * Parses a successful response, and checks that it is from a node. A proxy can also respond with status 200.
 *
 * @param member a member that the response must have
 * @throws SyntaxError
 */
export function parseResponse (text: string, member: string): any {
  const body = JSON.parse(text)
  if (body?.[member] === undefined) throw new SyntaxError(`The response has no ${member}`)
  return body
}

export function keysPath (tenant: string, collection: string): string {
  return `/tenants/${encodeURIComponent(tenant)}/collections/${encodeURIComponent(collection)}/keys`
}

export function keyPath (tenant: string, collection: string, key: string): string {
  return `${keysPath(tenant, collection)}/${encodeURIComponent(key)}`
}
