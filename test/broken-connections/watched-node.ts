import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect as connectTls, createSecureContext, type ConnectionOptions, type TLSSocket } from 'node:tls'
import pino from 'pino'
import type { Test } from 'tap'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { buildNode, keysPath, TestNode, type ApiResponse } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { keyPair } from '../tls/https.ts'

export type Protocol = 'HTTP' | 'HTTPS' | 'HTTP/2'

export interface Connection<Outer extends Socket = Socket> {
  tcp: Socket
  /** With TLS, this socket wraps `tcp`. */
  socket: Outer
}

interface LogLine { level: number, msg: string, status?: number, path?: string, err?: { stack: string } }

export const ignore = (): void => {}

/** The node runs in this process, and reads its connections once in each turn of the event loop. */
export async function letNodeRead (): Promise<void> {
  for (let turn = 0; turn < 3; turn++) await nextTurn()
}

/** The ways in which a client can leave. */
export const endings: Record<string, (connection: Connection) => void> = {
  resets: ({ tcp }) => { if (!tcp.destroyed) tcp.resetAndDestroy() },
  closes: ({ socket }) => { socket.destroy() },
  'half-closes': ({ socket }) => { socket.end().resume() },
}

const ca = authority()
const client = { ca: ca.certificate, ...keyPair(leaf(ca, { commonName: 'web' })) }
const commonContext = createSecureContext(client)

/** A node with authentication, data and a schema, which records all signs of internal errors. */
export class WatchedNode {
  node!: TestNode
  authorization = ''
  readonly #protocol: Protocol
  readonly #logs: LogLine[] = []

  private constructor (protocol: Protocol) {
    this.#protocol = protocol
  }

  static async start (t: Test, protocol: Protocol): Promise<WatchedNode> {
    const watched = new WatchedNode(protocol)
    const pem = new PemFolder(t)
    const tls = protocol === 'HTTP' ? {} : { ...pem.server(leaf(ca)), ...pem.clients([ca], 'optional') }
    const logger = pino({ level: 'info' }, { write: (line) => { watched.#logs.push(JSON.parse(line)) } })
    const app = await buildNode(t, { ...tls, http2: protocol === 'HTTP/2', consulTenant: 'acme', snapshotsMax: 32 }, logger)
    // The check of a password or a JWT waits at this point.
    app.addHook('onRequest', ({ headers }, _reply, next) => {
      if (headers['slow-authentication'] === undefined) next()
      else setTimeout(next, 20)
    })
    await app.listen({ host: '127.0.0.1', port: 0 })
    const node = watched.node = new TestNode(app)
    const { secret } = (await node.post('/auth/enable', {})).body
    const admin = { authorization: watched.authorization = `Bearer ${secret}` }
    const responses = [
      await node.put('/rules/user:web', { read: ['*'], write: ['*'], admin: true }, admin),
      await node.post('/tenants', { name: 'acme' }, admin),
      await node.post('/tenants/acme/collections', { name: 'settings' }, admin),
      await node.put('/tenants/acme/collections/settings/schemas/checked', { schema: { pattern: '^(a+)+$' } }, admin),
      await node.put(`${keysPath}/large`, { data: 'x'.repeat(200_000) }, admin),
    ]
    t.strictSame(responses.filter(({ status }) => status >= 300), [], 'the node has its data')
    watched.#logs.length = 0
    return watched
  }

  get (path: string): Promise<ApiResponse> {
    return this.node.get(path, { authorization: this.authorization })
  }

  async connectTcp (): Promise<Socket> {
    const tcp = connect({ port: this.node.port, host: '127.0.0.1', noDelay: true }).on('error', ignore)
    await once(tcp, 'connect')
    return tcp
  }

  /** Starts a handshake with the certificate of an admin. */
  startTls (options: ConnectionOptions): TLSSocket {
    const ALPNProtocols = [this.#protocol === 'HTTP/2' ? 'h2' : 'http/1.1']
    const context = options.maxVersion === undefined ? { secureContext: commonContext } : client
    return connectTls({ ...context, ALPNProtocols, ...options }).on('error', ignore)
  }

  async connectTls (options: ConnectionOptions = {}): Promise<Connection<TLSSocket>> {
    const tcp = await this.connectTcp()
    const socket = this.startTls({ socket: tcp, ...options })
    await once(socket, 'secureConnect')
    return { tcp, socket }
  }

  async connect (): Promise<Connection> {
    if (this.#protocol !== 'HTTP') return await this.connectTls()
    const tcp = await this.connectTcp()
    return { tcp, socket: tcp }
  }

  /** Stops the node, and returns the number of uploads that it had to end. */
  async stop (): Promise<number> {
    await this.node.app.close()
    return this.#logs.filter(({ msg }) => msg === 'upload ended early').length
  }

  /** Waits until the node has released all connections and readers. Returns the new alarming logs and metrics. */
  async alarms (): Promise<string[]> {
    const metrics = async (pattern: RegExp): Promise<string[]> => (await this.get('/metrics')).text.match(pattern) ?? []
    const inUse = /^changewell_(http_connections|feed_streams|feed_blocked_readers) [^0].*/gm
    await waitFor(async () => (await metrics(inUse)).length === 0, 'the end of all connections and streams')
    // This write ends after those of the clients.
    await this.node.put(`${keysPath}/checked`, { data: 'a' }, { authorization: this.authorization })
    const logs = this.#logs.splice(0)
      .filter(({ level, status = 0, err }) => level >= 50 || status >= 500 || (level >= 40 && err !== undefined))
      .map(({ msg, status, path, err }) => [msg, status, path, err?.stack].join(' '))
    return [...new Set(logs), ...await metrics(/^changewell_http_.*status="5.*/gm)]
  }
}
