import { randomUUID } from 'node:crypto'
import { createServer, type Server } from 'node:http'
import { connect, type AddressInfo, type Socket } from 'node:net'
import pino from 'pino'
import type { Test } from 'tap'
import type { Message, NodeId } from '../../../plugins/raft/core/index.ts'
import { frameHeadBytes, writeFrameHead } from '../../../plugins/raft/transport/frames.ts'
import { helloHeaders, protocolVersions, type Hello } from '../../../plugins/raft/transport/handshake.ts'
import {
  PeerError, Transport, type PeerRejection, type PeerStatus, type TransportOptions,
} from '../../../plugins/raft/transport/index.ts'
import { waitFor } from '../../support/wait-for.ts'

export const [a, b, c] = ['a'.repeat(16), 'b'.repeat(16), 'c'.repeat(16)] as [NodeId, NodeId, NodeId]

export const clusterId = 'c1'

type LogLine = Record<string, unknown> & { level: number, msg: string }

export type Addresses = Map<NodeId, string>

/** A transport with its own server. Records all callbacks and log messages. */
export class TestNode {
  readonly id: NodeId
  readonly transport: Transport
  readonly messages: Message[] = []
  readonly unreachable: NodeId[] = []
  readonly connected: NodeId[] = []
  readonly reportedAddresses: { id: NodeId, address: string }[] = []
  readonly rejections: { id: NodeId, rejection: PeerRejection }[] = []
  readonly logLines: LogLine[] = []
  readonly server: Server = createServer((_request, response) => { response.end('hello') })
  clusterId: string | null = clusterId
  checkPeer: (id: NodeId) => PeerRejection | null = () => null
  onRequest: TransportOptions['onRequest'] = async (_from, _method, body) => body
  onMessage: (message: Message) => void = () => {}

  constructor (t: Test, id: NodeId, addresses: Addresses, options: Partial<TransportOptions> = {}) {
    this.id = id
    this.transport = new Transport({
      nodeId: () => id,
      instance: randomUUID(),
      probeInstance: async () => null,
      clusterId: () => this.clusterId,
      addressOf: (peer) => addresses.get(peer) ?? null,
      checkPeer: (peer) => this.checkPeer(peer),
      advertisedAddress: () => addresses.get(id) ?? null,
      onMessage: (message) => {
        this.messages.push(message)
        this.onMessage(message)
      },
      onUnreachable: (peer) => { this.unreachable.push(peer) },
      onConnected: (peer) => { this.connected.push(peer) },
      onAddress: (peer, address) => { this.reportedAddresses.push({ id: peer, address }) },
      onRejected: (peer, rejection) => { this.rejections.push({ id: peer, rejection }) },
      onRequest: (from, method, body) => this.onRequest(from, method, body),
      log: pino({ level: 'debug' }, { write: (line: string) => { this.logLines.push(JSON.parse(line) as LogLine) } }),
      bufferBytesMax: 1024 * 1024,
      backoffMinMs: 5,
      backoffMaxMs: 100,
      ...options,
    })
    this.transport.attach(this.server)
    t.teardown(() => this.close())
  }

  async listen (port = 0): Promise<string> {
    await new Promise<void>((resolve) => { this.server.listen(port, '127.0.0.1', resolve) })
    return this.address
  }

  get address (): string {
    return `127.0.0.1:${this.port}`
  }

  get port (): number {
    return (this.server.address() as AddressInfo).port
  }

  peer (id: NodeId): PeerStatus {
    return this.transport.peers().find((peer) => peer.id === id)!
  }

  /** Returns the log lines that contain the text in their message or reason. */
  logged (text: string): LogLine[] {
    return this.logLines.filter(({ msg, reason }) => `${msg} ${reason}`.includes(text))
  }

  async close (): Promise<void> {
    await this.transport.close()
    this.server.closeAllConnections()
    await new Promise<void>((resolve) => { this.server.close(() => resolve()) })
  }
}

/** Starts nodes that know the addresses of each other, but are not connected yet. */
export async function startNodes (
  t: Test, ids: readonly NodeId[], options: Partial<TransportOptions> = {}
): Promise<TestNode[]> {
  const addresses: Addresses = new Map()
  return await Promise.all(ids.map((id) => startNode(t, id, addresses, options)))
}

export async function startNode (
  t: Test, id: NodeId, addresses: Addresses, options: Partial<TransportOptions> = {}, port = 0
): Promise<TestNode> {
  const node = new TestNode(t, id, addresses, options)
  addresses.set(id, await node.listen(port))
  return node
}

/** Connects every node to every other node. */
export async function connectAll (nodes: readonly TestNode[]): Promise<void> {
  for (const node of nodes) node.transport.setPeers(nodes.map(({ id }) => id))
  await waitFor(() => nodes.every((node) => node.transport.peers().every(({ connected }) => connected)), 'connections')
}

/** Returns the error of a request that must fail. */
export async function failure (response: Promise<Buffer>): Promise<PeerError> {
  const error = await response.then(() => null, (reason: unknown) => reason)
  if (!(error instanceof PeerError)) throw new Error('expected a PeerError')
  return error
}

export function heartbeat (from: NodeId, to: NodeId, commit: number): Message {
  return { type: 'heartbeat', from, to, term: 1, commit, context: null }
}

export function append (from: NodeId, to: NodeId, bytes: number): Message {
  const entries = [{ index: 2, term: 1, type: 0, data: Buffer.alloc(bytes) }]
  return { type: 'append', from, to, term: 1, index: 1, logTerm: 1, commit: 1, entries }
}

/** Returns the commit indexes of heartbeats. */
export function commits (messages: readonly Message[]): number[] {
  return messages.map((message) => message.type === 'heartbeat' ? message.commit : -1)
}

export function encodeFrame (kind: number, payload: Buffer): Buffer {
  const bytes = Buffer.alloc(frameHeadBytes + payload.length)
  writeFrameHead(bytes, 0, kind, payload.length)
  payload.copy(bytes, frameHeadBytes)
  return bytes
}

/** A plain TCP connection to a node. Sends arbitrary bytes and records the response. */
export class RawPeer {
  readonly socket: Socket
  readonly chunks: Buffer[] = []
  closed = false

  constructor (t: Test, port: number) {
    this.socket = connect(port, '127.0.0.1')
    this.socket.on('data', (chunk: Buffer) => this.chunks.push(chunk)).on('error', () => {})
    this.socket.on('close', () => { this.closed = true })
    t.teardown(() => this.socket.destroy())
  }

  get text (): string {
    return Buffer.concat(this.chunks).toString('latin1')
  }

  sendHandshake (hello: Partial<Hello>, extraHeaders: Record<string, string> = {}): void {
    const complete = {
      versions: protocolVersions, clusterVersionMax: 1, clusterId, from: b, instance: 'b1', to: a, address: null, ...hello,
    }
    const headers = { ...helloHeaders(complete), ...extraHeaders }
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
    this.socket.write(`GET /raft HTTP/1.1\r\nhost: node\r\n${lines.join('')}\r\n`)
  }

  async waitForAcceptance (): Promise<void> {
    await waitFor(() => this.text.includes('101 Switching Protocols'), 'the handshake response')
  }
}
