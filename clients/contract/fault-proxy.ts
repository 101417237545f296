import {
  createServer, request as sendRequest, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse,
} from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import type { Test } from 'tap'
import { WebSocket } from 'ws'
import { acceptUpgrade, asksForUpgrade, SocketLink, type ReportFault } from './socket-link.ts'
import { defaultUpgrades, type Upgrades } from './upgrades.ts'

export interface Exchange {
  request: IncomingMessage
  response: ServerResponse
  /** URL of the node. */
  target: string
}

/** The proxy calls this function instead of forwarding a request. */
export type Fault = (exchange: Exchange) => void

/** Accepts the request and never responds. */
export const silence: Fault = () => {}

/** Closes the connection without a response. */
export const hangUp: Fault = ({ request }) => { request.socket.destroy() }

export function respond (status: number, body: string | Buffer = '', headers: Record<string, string> = {}): Fault {
  return ({ response }) => { response.writeHead(status, headers).end(body) }
}

/** Responds with a problem document, as a node of the given cluster does. */
export function problem (status: number, code: string, clusterId: string, headers: Record<string, string> = {}): Fault {
  const body = { type: `/documentation/errors#${code}`, title: code, status, detail: `${code} from the fault proxy`, code }
  return respond(status, JSON.stringify(body), {
    'content-type': 'application/problem+json', 'changewell-cluster-id': clusterId, ...headers,
  })
}

/** Responds like a node that is too far behind. */
export function lag (clusterId: string): Fault {
  return problem(409, 'REVISION_AHEAD', clusterId)
}

function withoutUpgrade (request: IncomingMessage): IncomingHttpHeaders {
  if (!asksForUpgrade(request)) return request.headers
  const names = /^(upgrade|connection|sec-websocket-.*)$/
  return Object.fromEntries(Object.entries(request.headers).filter(([name]) => !names.test(name)))
}

/** Forwards this number of bytes of the response, including its headers, and closes the connection. */
export function cutAfter (bytes: number): Fault {
  return ({ request, target }) => {
    const { hostname, port } = new URL(target)
    const headers = Object.entries({ ...withoutUpgrade(request), connection: 'close' })
      .map(([name, value]) => `${name}: ${value}\r\n`)
    const node = connect(Number(port), hostname)
    const client = request.socket
    let left = bytes
    node.write(`${request.method} ${request.url} HTTP/1.1\r\n${headers.join('')}\r\n`)
    node.on('data', (chunk) => {
      client.write(chunk.subarray(0, left))
      left -= chunk.length
      if (left <= 0) node.destroy()
    })
    node.on('error', () => {})
    node.on('close', () => { client.destroySoon() })
    client.on('close', () => { node.destroy() })
  }
}

/** Forwards the request, but closes the connection instead of forwarding the response. */
export const loseResponse: Fault = ({ request, target }) => {
  const { method, url } = request
  const headers = withoutUpgrade(request)
  const sent = sendRequest(new URL(url!, target), { method, headers, agent: false }, (received) => {
    received.resume().on('end', () => { request.socket.destroy() })
  })
  sent.on('error', () => { request.socket.destroy() })
  request.pipe(sent)
}

/** An HTTP proxy in front of a node. Tests use the proxy to simulate failures. */
export class FaultProxy {
  /** URL of the node. A test can switch to another node at any time. */
  target: string
  /** While this function is set, it handles all requests. */
  fault: Fault | null = null
  /** Handles only the next request for a feed. The proxy then sets this field to null. */
  nextFault: Fault | null = null
  /** By default, the proxy forwards and does not record the reports of consumers, which can come at any time. */
  seesReports = false
  /** Handles the reports on WebSockets, which `fault` does not see. */
  onReport: ReportFault = (report, link) => link.forward(report)
  upgrades: Upgrades
  /** All WebSockets so far. */
  readonly links: SocketLink[] = []
  /** All requests so far. */
  readonly requests: { method: string, url: string, authorization: string | undefined, receivedAt: number }[] = []
  readonly #server = createServer((request, response) => { this.#handle({ request, response, target: this.target }) })
  readonly #forwarded = new Map<ServerResponse, IncomingMessage>()

  private constructor (target: string, upgrades: Upgrades) {
    this.target = target
    this.upgrades = upgrades
  }

  static async open (t: Test, target: string, upgrades = defaultUpgrades()): Promise<FaultProxy> {
    const proxy = new FaultProxy(target, upgrades)
    await new Promise<void>((resolve) => { proxy.#server.listen(0, '127.0.0.1', resolve) })
    t.teardown(() => {
      proxy.#server.close()
      proxy.disconnect()
    })
    return proxy
  }

  get url (): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** The `since` parameters of all feed requests so far. */
  get positions (): number[] {
    return this.requests.map(({ url }) => new URL(url, this.url).searchParams.get('since')).filter((since) => since !== null).map(Number)
  }

  /** The number of requests for the feed of a tenant. A replica sends one after each loss of its stream. */
  get catchUps (): number {
    return this.requests.filter(({ url }) => /^\/tenants\/\d+\/changes/.test(url)).length
  }

  /** Keeps all open connections, but sends no more data on them. New connections are not affected. */
  freeze (): void {
    for (const [response, received] of this.#forwarded) received.unpipe(response)
    for (const link of this.links) link.freeze()
  }

  disconnect (): void {
    this.#server.closeAllConnections()
  }

  #handle (exchange: Exchange): void {
    const { method = '', url = '', headers: { authorization } } = exchange.request
    if (!this.seesReports && url.endsWith('/consumers')) return this.forward(exchange)
    this.requests.push({ method, url, authorization, receivedAt: performance.now() })
    const isFeed = /\/changes\?/.test(url)
    const fault = this.fault ?? (isFeed ? this.nextFault : null)
    if (isFeed) this.nextFault = null
    if (fault === null) this.forward(exchange)
    else fault(exchange)
  }

  /** A fault can call this method for requests that it does not change. */
  forward (exchange: Exchange): void {
    const { request, response, target } = exchange
    if (this.upgrades === 'pass' && asksForUpgrade(request)) return this.#forwardUpgrade(exchange)
    const { method, url } = request
    // This is the default of HTTP/1.1. Without an agent, Node.js would ask the node to close the connection.
    const headers = { connection: 'keep-alive', ...withoutUpgrade(request) }
    const sent = sendRequest(new URL(url!, target), { method, headers, agent: false })
    sent.on('response', (received) => this.#forwardResponse(received, response))
    sent.on('error', () => { response.destroy() })
    response.on('close', () => { sent.destroy() })
    request.pipe(sent)
  }

  #forwardResponse (received: IncomingMessage, response: ServerResponse): void {
    if (this.upgrades === 'hide') delete received.headers['changewell-websocket']
    response.writeHead(received.statusCode!, received.headers)
    response.flushHeaders()
    received.pipe(response)
    received.on('error', () => { response.destroy() })
    this.#forwarded.set(response, received)
    response.on('close', () => { this.#forwarded.delete(response) })
  }

  #forwardUpgrade ({ request, response, target }: Exchange): void {
    const headers = withoutUpgrade(request) as Record<string, string>
    const node = new WebSocket(new URL(request.url!, target), { headers, perMessageDeflate: false })
    node.on('unexpected-response', (_, received) => this.#forwardResponse(received, response))
    node.on('error', () => { response.destroy() })
    response.on('close', () => { if (node.readyState === WebSocket.CONNECTING) node.terminate() })
    node.on('upgrade', ({ headers }) => node.on('open', () => {
      const ownHeaders = Object.entries(headers).filter(([name]) => name.startsWith('changewell-'))
      const client = acceptUpgrade(request, ownHeaders.map(([name, value]) => `${name}: ${value}`))
      if (client === null) return node.terminate()
      this.links.push(new SocketLink(request.socket, client, node, (report, link) => this.onReport(report, link)))
    }))
  }
}
