import http, { type IncomingMessage, type OutgoingHttpHeaders } from 'node:http'
import https from 'node:https'
import type { Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { parseAddress, withoutCredentials, type Address } from './address.ts'
import { assertName } from './checks.ts'
import { connect, needsTunnel, type Certificates } from './connect.ts'
import { connectionError } from './connection-error.ts'
import { ChangewellError, closedConnection, isProblem } from './error.ts'
import { inheritedResponse } from './inheritance.ts'
import { Nodes, type Node } from './nodes.ts'
import { assertPem } from './pem.ts'
import { tokenReader } from './token-file.ts'
import { acceptsUpgrade } from './upgrade.ts'

/** A text, or a function that returns it. The function is called before each request, so the text can change. */
export type Source = string | (() => string | Promise<string>)

/** Addresses and credentials. */
export interface ConnectionOptions {
  /**
   * URL of a node, or of several nodes, such as `https://cw-1:9000`. Any node of the cluster works. If no URL responds,
   * a replica uses the addresses of the members, which it learns from the cluster. A `Client` uses only these URLs.
   */
  url: string | readonly string[]
  /** Bearer token. */
  token?: Source | undefined
  /**
   * Path of a file with the bearer token, instead of `token`. The client reads the file before each request, and keeps
   * the last token while the file is missing or empty.
   */
  tokenFile?: string | undefined
  /** Certificates of the CAs that the client trusts, as PEM. Default: the CAs of Node.js. */
  ca?: Source | undefined
  /** Client certificate, as PEM. Requires `key`. */
  cert?: Source | undefined
  /** Private key of the client certificate, as PEM. Requires `cert`. */
  key?: Source | undefined
  /**
   * URL of an HTTP proxy for all requests, such as `http://user:password@proxy:3128`. An empty text means no proxy. The
   * client reads no proxy variables, but you can pass `process.env.HTTPS_PROXY`.
   */
  proxy?: string | undefined
}

export interface RequestOptions {
  method?: string
  headers?: OutgoingHttpHeaders
  /** A function is called just before the request is sent. */
  body?: string | (() => string) | AsyncIterable<unknown>
  signal?: AbortSignal | undefined
  /** Makes `send` request inherited values, and fail if the node does not support them. */
  inherit?: boolean
  /** True for the feeds and reports of a replica. */
  isForCopy?: boolean
  /** If true, the request opens a connection that no other request uses. */
  hasOwnConnection?: boolean
  /** Called just before the request is sent. If the connection fails earlier, no node can have received the request. */
  onSend?: (token: string | undefined) => void
  /** Called when the node answers the header `Expect: 100-continue`. */
  onContinue?: () => void
  /** Replaces the time limits. Called whenever the node is silent for some seconds. False ends the request. */
  isAlive?: () => Promise<boolean>
}

const pemOptions = ['ca', 'cert', 'key'] as const
const closedCodes = ['ECONNRESET', 'EPIPE']

/** A node can wait 10 seconds until it has the requested revision. */
const headersMs = 20_000
/** Time without data after the expected heartbeat before a connection is dead. */
const heartbeatGraceMs = 10_000
const heartbeatSecondsDefault = 15
const aliveCheckMs = 5000
const retryAfterMsMax = 300_000

/** Sends requests. Open connections do not keep the process running. */
export class Http {
  readonly nodes: Nodes
  /** See `Backoff`. */
  readonly pauses = new Set<() => void>()
  /** Interval in which a rejected replica looks for a new token. A function can be expensive, but a file is not. */
  readonly tokenCheckMs: number
  /** True after a pause of the replica, if it has a copy. Applies to requests with `isForCopy`. */
  isReconnecting = false
  readonly #options: ConnectionOptions
  readonly #tokenFile: Source | undefined
  readonly #proxy: Address | null
  /**
   * A connection to a learnt address is valid only for one cluster, so each cluster has its own pools. Feeds and
   * reports share one, and all other requests another.
   */
  readonly #agents = new Map<string, http.Agent>()

  /** @throws TypeError if an option is invalid */
  constructor (options: ConnectionOptions) {
    const { url, token, tokenFile, cert, key, proxy = '' } = options
    this.nodes = new Nodes(url)
    this.#options = options
    if (tokenFile !== undefined) assertName('The option "tokenFile"', tokenFile)
    if (tokenFile !== undefined && token !== undefined) throw new TypeError('Set only one of the options "token" and "tokenFile".')
    this.#tokenFile = tokenFile === undefined ? undefined : tokenReader(tokenFile)
    this.tokenCheckMs = tokenFile === undefined ? 30_000 : 1000
    this.#proxy = proxy === '' ? null : parseProxy(proxy)
    if ((cert === undefined) !== (key === undefined)) throw new TypeError('Set both options "cert" and "key", or neither.')
    for (const option of pemOptions) {
      const source = options[option]
      if (typeof source === 'string') assertPem(option, source)
    }
  }

  /** Returns the current token, or undefined. */
  async token (): Promise<string | undefined> {
    return (await textOf(this.#tokenFile ?? this.#options.token))?.trim()
  }

  /**
   * Resolves when the headers have arrived. The response fails if the node sends nothing for longer than its heartbeat
   * interval. After a 401, the request is repeated once if the token has changed in the meantime. After a 101, the
   * caller owns the socket of the response.
   *
   * @throws ChangewellError after an error response or a failed connection
   */
  send (node: Node, path: string, options: RequestOptions = {}): Promise<IncomingMessage> {
    if (options.inherit !== true) return this.#send(node, path, options)
    return inheritedResponse(this.#send(node, `${path}${path.includes('?') ? '&' : '?'}inherit=true`, options))
  }

  async #send (node: Node, path: string, options: RequestOptions): Promise<IncomingMessage> {
    try {
      const [token, ca, cert, key] = await Promise.all([this.token(), ...pemOptions.map((option) => this.#pem(option))])
      let response = await this.exchange(node, path, options, { ca, cert, key }, token)
      const renewed = response.statusCode === 401 && typeof options.body !== 'object' ? await this.token().catch(() => token) : token
      if (renewed !== token) {
        response.destroy()
        response = await this.exchange(node, path, options, { ca, cert, key }, renewed)
      }
      if (response.statusCode === 101 && !acceptsUpgrade(response.headers, options.headers)) {
        response.socket.destroy()
        throw new SyntaxError('The response is not a WebSocket')
      }
      if (response.statusCode! < 300) return response
      throw await errorOf(response)
    } catch (error) {
      throw ChangewellError.from(error)
    }
  }

  async #pem (option: typeof pemOptions[number]): Promise<string | undefined> {
    const text = await textOf(this.#options[option])
    if (text !== undefined) assertPem(option, text)
    return text
  }

  /** Makes later requests open new connections. Running requests continue, and then close theirs. */
  renewConnections (): void {
    for (const agent of this.#agents.values()) {
      agent.maxFreeSockets = 0
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy()
    }
    this.#agents.clear()
  }

  #agentOf ({ isSecure, clusterId }: Node, { isForCopy = false, hasOwnConnection }: RequestOptions): http.Agent {
    if (hasOwnConnection === true) return Object.assign(createAgent(isSecure), { maxFreeSockets: 0 })
    const name = `${isSecure} ${clusterId} ${isForCopy}`
    if (!this.#agents.has(name)) this.#agents.set(name, createAgent(isSecure))
    return this.#agents.get(name)!
  }

  /** Like `send`, but ignores the credentials in the options of this object, and also returns error responses. */
  exchange (
    node: Node, path: string, requestOptions: RequestOptions, certificates: Certificates, token?: string
  ): Promise<IncomingMessage> {
    const { method = 'GET', headers, body = '', signal, isForCopy = false, onSend, isAlive } = requestOptions
    const url = new URL(node.base + path)
    const authorization = token === undefined ? node.authorization : `Bearer ${token}`
    const mark = !isForCopy ? null : this.isReconnecting ? 'changewell-reconnect' : 'changewell-start'
    const isOnlyNode = this.nodes.configured.length === 1 && node.clusterId === null
    const options: Connecting = {
      method,
      headers: { ...headers, ...(authorization === undefined ? {} : { authorization }) },
      agent: this.#agentOf(node, requestOptions),
      connect: () => connect(node, { proxy: this.#proxy, certificates, signal, mark, isOnlyNode }),
      signal,
      // The agent reuses a connection only for requests with the same certificates.
      ...certificates,
    }
    if (this.#proxy !== null && !needsTunnel(node)) {
      options.path = url.href
      const { authorization } = this.#proxy
      if (authorization !== undefined) options.headers = { ...options.headers, 'proxy-authorization': authorization }
    }
    return new Promise((resolve, reject) => {
      const request = (node.isSecure ? https : http).request(url, options)
      let response: IncomingMessage | undefined
      let silenceMs = isAlive === undefined ? headersMs : aliveCheckMs
      request.on('continue', () => requestOptions.onContinue?.())
      if (typeof body === 'object') pipeline(body, request, () => {})
      // If its body fails before the connection is open, the request closes without an error.
      request.on('close', () => { if (response === undefined) reject(closedConnection()) })
      request.on('socket', (socket) => {
        const onSilence = async (): Promise<void> => {
          const { bytesRead } = socket
          // Data can arrive during the check.
          if (await isAlive?.() === true || socket.bytesRead > bytesRead) socket.setTimeout(silenceMs)
          else (response ?? request).destroy(new Error(`${url.host} has not sent any data for too long`))
        }
        socket.unref().setTimeout(silenceMs).on('timeout', onSilence)
        request.on('close', () => socket.off('timeout', onSilence))
        onSend?.(token)
        if (typeof body !== 'object') request.end(typeof body === 'string' ? body : body())
      })
      request.on('error', (error: NodeJS.ErrnoException) => {
        // A healthy node or proxy can close an idle connection at any moment. Only a read is safe to repeat here.
        const isStale = request.reusedSocket && response === undefined && closedCodes.includes(error.code ?? '')
        if (isStale && method === 'GET') resolve(this.exchange(node, path, requestOptions, certificates, token))
        else reject(connectionError(error, node))
      })
      request.on('response', (received) => {
        response = received
        if (isAlive === undefined) silenceMs = silenceMsOf(received.headers['changewell-heartbeat-seconds'])
        received.socket.setTimeout(silenceMs)
        resolve(received)
      })
      if (headers?.upgrade === undefined) return
      request.on('upgrade', (received, socket, head) => {
        socket.setTimeout(0).unshift(head)
        resolve(response = received)
      })
    })
  }
}

/** Returns the time without data after which a stream is dead. */
export function silenceMsOf (heartbeatSeconds: unknown): number {
  return (Number(heartbeatSeconds) || heartbeatSecondsDefault) * 1000 + heartbeatGraceMs
}

/** The options of a request, which its agent receives if it needs a new connection. */
interface Connecting extends https.RequestOptions {
  headers: OutgoingHttpHeaders
  connect: () => Promise<Socket>
}

function createAgent (isSecure: boolean): http.Agent {
  return Object.assign(new (isSecure ? https : http).Agent({ keepAlive: true }), {
    createConnection ({ connect }: Connecting, done: (error: Error | null, socket?: Socket) => void): void {
      connect().then((socket) => done(null, socket), done)
    },
  })
}

function parseProxy (url: string): Address {
  const address = parseAddress(url)
  if (address?.isSecure === false) return address
  throw new TypeError(`Invalid URL in the option "proxy": ${withoutCredentials(url)}. Example: http://proxy.example:3128`)
}

async function textOf (source: Source | undefined): Promise<string | undefined> {
  return typeof source === 'function' ? source() : source
}

/** Reads an error response. */
export async function errorOf (response: IncomingMessage): Promise<ChangewellError> {
  const { statusCode: status = 0, headers } = response
  const text = await bodyOf(response)
  const retryAfterMs = Math.min(retryAfterMsMax, Number(headers['retry-after'] ?? 0) * 1000 || 0)
  if (headers['content-type']?.startsWith('application/problem+json') === true) {
    const details = { ...JSON.parse(text), clusterId: headers['changewell-cluster-id'] }
    if (isProblem(details)) return ChangewellError.fromProblem(details, retryAfterMs)
  }
  // A proxy can respond instead of the node.
  const message = `Unexpected response with status ${status}: ${text.slice(0, 200)}`
  return new ChangewellError({ code: 'INVALID_RESPONSE', message, status, retryAfterMs })
}

/** Reads a text response. */
export async function bodyOf (response: AsyncIterable<Buffer>): Promise<string> {
  const chunks: Buffer[] = []
  for await (const chunk of response) chunks.push(chunk)
  return Buffer.concat(chunks).toString()
}

const lineFeed = 0x0a

/**
 * Yields the received lines whenever at least one line is complete. Each buffer ends with a line feed. Ignores an
 * incomplete line at the end.
 *
 * @throws ChangewellError if the connection fails
 */
export async function * linesOf (response: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  let rest: Buffer[] = []
  try {
    for await (const chunk of response) {
      const end = chunk.lastIndexOf(lineFeed) + 1
      if (end > 0) {
        // Copies only the line that began in an earlier chunk.
        const start = rest.length === 0 ? 0 : chunk.indexOf(lineFeed) + 1
        if (start > 0) yield Buffer.concat([...rest, chunk.subarray(0, start)])
        if (start < end) yield chunk.subarray(start, end)
        rest = []
      }
      if (end < chunk.length) rest.push(chunk.subarray(end))
    }
  } catch (error) {
    throw ChangewellError.from(error)
  }
}
