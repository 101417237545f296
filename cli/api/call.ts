import type { IncomingHttpHeaders, IncomingMessage, OutgoingHttpHeaders } from 'node:http'
import { PassThrough, pipeline, Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseAddress } from '../../clients/node/src/address.ts'
import { ChangewellError, dependsOnNode, isUncertain } from '../../clients/node/src/error.ts'
import { bodyOf, errorOf, Http, type RequestOptions } from '../../clients/node/src/http.ts'
import { keepAlive } from '../../clients/node/src/wait.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import type { Fault } from '../../presentation/cluster-faults.ts'
import { explainCallFailure } from '../failures/call-failure.ts'
import { explainRejection, type ProblemBody } from '../failures/rejection.ts'
import { printWarning } from '../terminal/print-warning.ts'
import { endpointOf, tokenFileInUse, type Endpoint } from './connection.ts'
import { findMixedUrls } from './mixed-urls.ts'

export interface CallAnswer<Body> {
  status: number
  /** The parsed JSON; null for an empty body. */
  body: Body
}

/** Thrown when a node rejects a request. The message contains the explanation from the node. */
export class RejectedError extends ExplainedError {
  /** See `docs/reference/errors.md`. Undefined if the response is not from a node. */
  readonly code: string | undefined
  readonly problem: ProblemBody
  readonly headers: IncomingHttpHeaders
  override readonly cause: ChangewellError

  constructor (cause: ChangewellError, method: string, url: string, headers: IncomingHttpHeaders = {}) {
    const problem: ProblemBody = { ...cause.details, status: cause.status! }
    super(explainRejection(problem, method, tokenFileInUse()) ?? `${url} returned status ${cause.status}.`)
    this.cause = cause
    this.code = problem.code
    this.problem = problem
    this.headers = headers
  }
}

/** Returns true if a node has rejected a request with one of the codes. */
export function isRejection (error: unknown, ...codes: string[]): error is RejectedError {
  return error instanceof RejectedError && codes.includes(error.code ?? '')
}

/** An error handler that returns null if the node refuses a request, and throws the errors that can end. */
export function nullIfRefused (error: unknown): null {
  const status = error instanceof RejectedError ? error.problem.status! : 500
  if (status < 500 && status !== 408 && status !== 429) return null
  throw error
}

/** Sends a request with a JSON body. Rejects with RejectedError if the status is 400 or higher. */
export type Call = <Body = unknown>(method: string, path: string, body?: object) => Promise<CallAnswer<Body>>

export interface StreamAnswer {
  status: number
  headers: IncomingHttpHeaders
  /** Fails with ExplainedError if the connection is lost. */
  body: Readable
}

/**
 * Sends a request. The bodies of the request and of the response are streams. Resolves when the response starts, which
 * can be before the end of the request. Rejects with RejectedError if the status is 400 or higher. If `body` fails,
 * rejects with its error.
 */
export type StreamCall = (
  method: string, path: string, headers?: OutgoingHttpHeaders, body?: string | Readable
) => Promise<StreamAnswer>

/** If a node does not respond within this time, the command tries the next URL. */
export const nodeTimeoutMs = 3000

/** A check beside the work of a command delays its end by at most this time. */
const backgroundTimeoutMs = 1000

/** A node that does not answer a liveness check within this time is frozen. */
const frozenMs = 10_000

/** A node can need this time for its requests to an issuer. */
const loginTimeoutMs = 20_000

/** The buffers of a connection can take a smaller body at once. */
const largeBodyLength = 1024 * 1024

/** Of several URLs, the one that has answered last. Later requests of this process start with it. */
let preferredUrl = ''

/** The URLs that have answered this process. Their scheme and certificates are thus right. */
const answeredUrls = new Set<string>()

/** The result of comparing the clusters of each list of URLs. A process compares them once. */
const comparisons = new Map<string, Promise<Fault | null>>()

let hasWarnedOfMixedUrls = false

/** The headers of each request that can write. */
let writeHeaders: OutgoingHttpHeaders = {}

/** Lets the writes of this process pass protections and freezes, if there is a reason. */
export function declareEmergency (reason: string | undefined): void {
  // Node.js sends headers as Latin-1, and the node reads their bytes as UTF-8. See also `contentOf`.
  writeHeaders = reason === undefined ? {} : { 'changewell-emergency': Buffer.from(reason).toString('latin1') }
}

export interface CallOptions {
  /** Maximum time until the response starts. By default, a call waits as long as the node is alive. */
  timeoutMs?: number
  /** True to send no token and no password. */
  isAnonymous?: boolean
  /** Called before each request if the URLs belong to different clusters. By default, reads warn and writes fail. */
  onMixedUrls?: (fault: Fault) => void
}

/**
 * Returns a function that calls a node with the credentials and certificates from `connect`.
 *
 * @param urls one URL, or several URLs with commas: a request goes to the first node that can serve it
 * @throws {SettingsError}
 * @throws {ExplainedError} when a certificate or key file is unreadable or invalid
 */
export async function openCall (urls: string, options: CallOptions = {}): Promise<Call> {
  return callOf(await openStreamCall(urls, options))
}

/** Sends a single request, and returns the body of the response. */
export async function callOnce<Body> (urls: string, method: string, path: string, body?: object): Promise<Body> {
  const call = await openCall(urls)
  return (await call<Body>(method, path, body)).body
}

export function callOf (send: StreamCall): Call {
  return async (method, path, body) => {
    const text = body === undefined ? '' : JSON.stringify(body)
    const headers = text === '' ? {} : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(text) }
    const answer = await send(method, path, headers, text)
    const answerText = await bodyOf(answer.body)
    return { status: answer.status, body: answerText === '' ? null : JSON.parse(answerText) }
  }
}

/** Like `openCall`, but for requests and responses that are too large to keep in memory. */
export async function openStreamCall (urls: string, options: CallOptions = {}): Promise<StreamCall> {
  const { timeoutMs = 0, isAnonymous = false } = options
  const endpoints = await Promise.all(parseUrls(urls).map((url) => endpointOf(url, isAnonymous)))
  let checked: Endpoint | undefined
  return async (method, path, given = {}, body = '') => {
    const headers = method === 'GET' || isAnonymous ? given : { ...given, ...writeHeaders }
    const start = Math.max(0, endpoints.findIndex(({ url }) => url === preferredUrl))
    const order = [...endpoints.slice(start), ...endpoints.slice(0, start)]
    const { onMixedUrls = method === 'GET' || isAnonymous ? warnOfMixedUrls : refuseMixedUrls } = options
    let failure: unknown
    for await (const { endpoint, others } of readyFirst(order, checked)) {
      const remaining = [endpoint, ...others].map(({ url }) => url)
      if (!comparisons.has(urls)) comparisons.set(urls, compareClusters(remaining))
      const mixed = await comparisons.get(urls)!
      if (mixed !== null) onMixedUrls(mixed)
      const token = await endpoint.token?.(postAnonymously, typeof body !== 'string')
      let isSent = false
      try {
        const answer = await send(
          token === undefined ? endpoint : { ...endpoint, authorization: `Bearer ${token}` },
          path, { method, headers, onSend: () => { isSent = true } }, body, timeoutMs)
        checked = endpoint
        if (endpoints.length > 1) preferredUrl = endpoint.url
        return answer
      } catch (error) {
        const { cause } = error as Error
        if (!(cause instanceof ChangewellError) || !dependsOnNode(cause) || typeof body !== 'string') throw error
        if (method !== 'GET' && isSent && isUncertain(cause)) throw error
        // The explanation of a node is more useful than a failed connection.
        if (!(failure instanceof RejectedError)) failure = error
      }
    }
    throw failure
  }
}

/**
 * Yields the nodes to try, each with the others that have not failed. Unready nodes come last, because they let
 * a request wait for a leader, or answer with an old state.
 *
 * @param checked the node that has served the previous request
 */
async function * readyFirst (
  order: readonly Endpoint[], checked: Endpoint | undefined
): AsyncGenerator<{ endpoint: Endpoint, others: Endpoint[] }> {
  const unready: Endpoint[] = []
  for (const [at, endpoint] of order.entries()) {
    const others = [...order.slice(at + 1), ...unready]
    // A frozen node accepts a write, which then cannot go to another node. The last node reports its own error.
    const needsProbe = endpoint !== checked && others.length > 0
    const state = needsProbe ? await readinessOf(endpoint) : 'ready'
    if (state === 'ready') yield { endpoint, others }
    if (state === 'unready') unready.push(endpoint)
  }
  for (const [at, endpoint] of unready.entries()) yield { endpoint, others: unready.slice(at + 1) }
}

async function readinessOf (endpoint: Endpoint): Promise<'ready' | 'unready' | 'down'> {
  const response = await probe(endpoint, '/readyz', nodeTimeoutMs).catch(() => null)
  if (response?.statusCode === 200) return 'ready'
  // A proxy also returns 503 for a node that has stopped.
  const isFromNode = response?.headers['content-type']?.startsWith('application/problem+json')
  return isFromNode && response?.statusCode === 503 ? 'unready' : 'down'
}

/** Returns the URL of the list that has served the last request. */
export function respondingUrl (urls: string): string {
  return urls.includes(',') ? preferredUrl : urls
}

export function refuseMixedUrls ({ problem, solution }: Fault): never {
  if (hasWarnedOfMixedUrls) throw new ExplainedError('cannot continue with the URLs of different clusters.')
  throw new ExplainedError(`${problem} ${solution}`)
}

function warnOfMixedUrls ({ problem, solution }: Fault): void {
  if (!hasWarnedOfMixedUrls) printWarning(`${problem} ${solution}`)
  hasWarnedOfMixedUrls = true
}

/** Warns of URLs of different clusters, for a command that sends its requests with the client library. */
export async function checkUrls (urls: string): Promise<void> {
  if (comparisons.has(urls)) return
  const mixed = await compareClusters(parseUrls(urls), backgroundTimeoutMs)
  if (mixed !== null) warnOfMixedUrls(mixed)
}

/** Each error response names the cluster, so a request for an unknown path needs no token, and suits old nodes. */
function compareClusters (urls: readonly string[], timeoutMs = nodeTimeoutMs): Promise<Fault | null> {
  return findMixedUrls(urls, async (url, signal) => {
    const response = await exchange(await endpointOf(url, true), '/cluster-id', { method: 'HEAD', signal }, timeoutMs)
    return response.resume().headers['changewell-cluster-id']?.toString()
  })
}

/**
 * Returns a function for the current token, if the token can change: it comes from a file, a command or a login.
 * The function fits the option `token` of the client library.
 */
export async function changingToken (urls: string): Promise<(() => Promise<string>) | undefined> {
  const { token } = await endpointOf(parseUrls(urls)[0]!, false)
  return token && (() => token(postAnonymously))
}

/** Renews or ends a login. */
export async function postAnonymously (urls: string, path: string, body: object): Promise<unknown> {
  const call = await openCall(urls, { timeoutMs: loginTimeoutMs, isAnonymous: true })
  return (await call('POST', path, body)).body
}

function parseUrls (urls: string): string[] {
  // Errors and logs contain the URL.
  if (urls.includes('@')) throw new ExplainedError('--url must not contain a user name or password. Set --user instead.', 2)
  const all = urls.split(',').map((url) => url.trim())
  const invalid = all.find((url) => parseAddress(url) === null)
  if (invalid === undefined) return all
  throw new ExplainedError(`invalid URL ${JSON.stringify(invalid)}. Set --url to a URL such as http://127.0.0.1:9000.`, 2)
}

/** Sends one request to one node. The cause of a failed connection or a rejection is a ChangewellError. */
async function send (
  endpoint: Endpoint, path: string, options: RequestOptions & { method: string }, body: string | Readable,
  timeoutMs: number
): Promise<StreamAnswer> {
  const { url } = endpoint
  let sourceError: Error | null = null
  async function * sourceOf (content: Readable): AsyncGenerator<unknown> {
    try {
      yield * content
    } catch (error) {
      sourceError = error as Error
      throw error
    }
  }
  let isFrozen = false
  // Backups, reverts and changes of members can be silent for a long time, so a fixed limit would end them.
  async function isAlive (): Promise<boolean> {
    // A node that shuts down or has too many connections refuses new ones, but completes its requests.
    const refusals = ['ECONNREFUSED', 'ECONNRESET']
    isFrozen = await probe(endpoint, '/livez', frozenMs)
      .then(() => false, ({ cause }) => !refusals.includes(cause?.code))
    return !isFrozen
  }
  let response: IncomingMessage
  let rejection: ChangewellError | null = null
  try {
    const content = typeof body === 'string' ? contentOf(body, options) : { body: sourceOf(body) }
    const request = { ...options, ...content, ...timeoutMs === 0 && { isAlive } }
    response = await exchange(endpoint, path, request, timeoutMs)
    if (response.statusCode! >= 400) rejection = await errorOf(response)
  } catch (error) {
    const cause = ChangewellError.from(error)
    const failure = (cause.cause ?? cause) as NodeJS.ErrnoException
    const message = explainLoss(failure, url, options.method, isFrozen) ?? explainCallFailure(failure, endpoint)
    throw sourceError ?? Object.assign(new ExplainedError(message), { cause })
  }
  const { statusCode: status = 0, headers } = response
  if (rejection !== null) throw new RejectedError(rejection, options.method, url, headers)
  const type = headers['content-type'] ?? ''
  if (status >= 300 || !/^(application\/|$)/.test(type)) {
    response.destroy()
    throw new ExplainedError(`${url} is not a Changewell node: it returned status ${status} and the content type "${type}". Correct --url.`)
  }
  const received = new PassThrough({
    destroy (error, done) {
      if (error === null) return done(null)
      const reason = `the connection to ${url} was lost during the response (${error.message}). Run the command again.`
      done(sourceError ?? new ExplainedError(reason))
    },
  })
  return { status, headers, body: pipeline(response, received, () => {}) }
}

/** Explains the loss of a node that was reachable. Returns undefined for other failures. */
function explainLoss (
  { code }: NodeJS.ErrnoException, url: string, method: string, isFrozen: boolean
): string | undefined {
  const doubt = 'It may still apply the write. Read the data before you run the command again.'
  if (isFrozen && method !== 'GET') return `${url} has stopped responding. ${doubt}`
  if (code !== 'ECONNRESET' || !answeredUrls.has(url)) return undefined
  const advice = method === 'GET' ? 'Try again, or call another node with --url.' : doubt
  return `${url} closed the connection. ${advice}`
}

/**
 * A node closes the connection of a body that is too large, and a client that still sends loses the response. Such a
 * body therefore waits for the consent of the node (RFC 9110, section 10.1.1). A proxy may never give it.
 */
function largeContentOf (bytes: Buffer, { headers }: RequestOptions): RequestOptions {
  let onContinue!: () => void
  const consent = new Promise<void>((resolve) => { onContinue = resolve })
  async function * body (): AsyncGenerator<Buffer> {
    await Promise.race([consent, sleep(nodeTimeoutMs, undefined, { ref: false })])
    yield bytes
  }
  return { headers: { ...headers, 'content-length': bytes.length, expect: '100-continue' }, body: body(), onContinue }
}

/** Node.js writes the headers in the encoding of a body that is a string, which would encode a reason twice. */
function contentOf (text: string, { headers = {} }: RequestOptions): RequestOptions {
  if (text.length > largeBodyLength) return largeContentOf(Buffer.from(text), { headers })
  if (text === '' || headers['changewell-emergency'] === undefined) return { body: text }
  const bytes = Buffer.from(text)
  return { headers: { ...headers, 'content-length': bytes.length }, body: Readable.from([bytes]) }
}

/** Calls a health route, and drops the body. Rejects if the node does not respond. */
async function probe (endpoint: Endpoint, path: '/livez' | '/readyz', timeoutMs: number): Promise<IncomingMessage> {
  return (await exchange(endpoint, path, {}, timeoutMs)).resume()
}

/** Sends a request with the client library. Unlike the library, keeps the process running until the response ends. */
async function exchange (
  { url, authorization, certificates }: Endpoint, path: string, options: RequestOptions, timeoutMs: number
): Promise<IncomingMessage> {
  const pems = await certificates()
  const http = new Http({ url })
  const node = { ...http.nodes.current, authorization }
  const limit = new AbortController()
  options.signal?.throwIfAborted()
  options.signal?.addEventListener('abort', () => limit.abort())
  const timer = timeoutMs === 0 ? undefined : setTimeout(() => limit.abort(new Error(`no response for ${timeoutMs / 1000} seconds`)), timeoutMs)
  // A node can close an idle connection just when it gets a write. The outcome of that write would be unknown.
  const request = { ...options, headers: { ...options.headers, connection: 'close' }, signal: limit.signal }
  try {
    const response = await keepAlive(http.exchange(node, path, request, pems))
    response.socket.ref()
    answeredUrls.add(url)
    return response
  } catch (error) {
    throw limit.signal.reason ?? error
  } finally {
    clearTimeout(timer)
  }
}
