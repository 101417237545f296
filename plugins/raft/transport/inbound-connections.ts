import type { IncomingMessage, Server } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { remoteAddressOf } from '../../connections/node-internals.ts'
import type { NodeId } from '../core/index.ts'
import { decodeMessage } from './codec.ts'
import { Connection } from './connection.ts'
import { frameKinds } from './frames.ts'
import {
  acceptResponse, checkHello, commonVersion, readHello, rejectResponse, type Hello, type PeerRejection,
} from './handshake.ts'
import { InstanceRegistry } from './instance-registry.ts'
import type { CompleteOptions } from './options.ts'
import { PendingConnections } from './pending-connections.ts'
import { hostOf } from './security.ts'
import { BoundedMap } from '../../../lib/bounded-map.ts'

export interface InboundOptions extends CompleteOptions {
  /** Called when a peer has connected to this node. */
  onAccepted: (id: NodeId) => void
  onReceived: (id: NodeId, bytes: number) => void
}

/** Time for a rejected peer to read the reason. Afterwards, this node closes the connection. */
const rejectionTimeoutMs = 1000

/** Accepts one connection from each peer, and receives the messages and requests of the peers. */
export class InboundConnections {
  readonly #options: InboundOptions
  readonly #connections = new Map<NodeId, InboundConnection>()
  readonly #pending: PendingConnections
  /** The last rejection reason of each peer or address. Port scans can come from many addresses. */
  readonly #rejections = new BoundedMap<string, string>(1000)
  readonly #instances: InstanceRegistry
  /** All open sockets that have received a handshake request, including replaced and rejected connections. */
  readonly #sockets = new Set<Duplex>()
  #detach = (): void => {}
  #closed = false

  constructor (options: InboundOptions) {
    this.#options = options
    this.#instances = new InstanceRegistry({ ...options, isConnected: (id) => this.#connections.has(id) })
    this.#pending = new PendingConnections({
      timeoutMs: options.handshakeTimeoutMs,
      max: options.handshakesMax,
      onRejected: (socket, reason) => this.#logRejectedConnection(socket, reason),
    })
  }

  attach (server: Server): void {
    const onUpgrade = (request: IncomingMessage, socket: Duplex, head: Buffer): void => {
      this.#onUpgrade(request, socket as Socket, head)
    }
    this.#pending.attach(server)
    server.on('upgrade', onUpgrade)
    this.#detach = () => { server.off('upgrade', onUpgrade) }
  }

  /** Closes the connections of peers that `checkPeer` rejects now. */
  closeRejected (): void {
    for (const [id, connection] of this.#connections) {
      const rejection = this.#options.checkPeer(id, connection.clusterVersionMax)
      if (rejection !== null) connection.close(rejection.reason)
    }
  }

  clusterVersionMaxOf (id: NodeId): number | null {
    return this.#connections.get(id)?.clusterVersionMax ?? null
  }

  /** Resolves when all sockets are closed. */
  async close (): Promise<void> {
    this.#closed = true
    this.#detach()
    this.#pending.close()
    await Promise.all([...this.#sockets].map((socket) => new Promise<void>((resolve) => {
      socket.once('close', resolve)
      socket.destroy()
    })))
  }

  #onUpgrade (request: IncomingMessage, socket: Socket, head: Buffer): void {
    this.#pending.remove(socket)
    if (this.#closed || socket.destroyed) return void socket.destroy()
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    const hello = readHello(request)
    if (hello === null) {
      const rejection: PeerRejection = { code: 'protocol', reason: 'invalid upgrade request' }
      this.#logRejectedConnection(socket, rejection.reason)
      return this.#sendRejection(socket, rejection)
    }
    const rejection = this.#check(socket, hello)
    if (rejection !== null) return this.#reject(socket, hello, rejection)
    if (this.#instances.isCurrent(hello.from, hello.instance)) return this.#accept(socket, head, hello)
    socket.on('error', () => socket.destroy())
    this.#instances.check(hello.from, hello.instance).then((duplicate) => {
      if (this.#closed || socket.destroyed) return void socket.destroy()
      // The cluster id and the members may have changed during the check.
      const rejection = duplicate ?? this.#check(socket, hello)
      if (rejection === null) this.#accept(socket, head, hello)
      else this.#reject(socket, hello, rejection)
    }).catch((error: unknown) => {
      this.#options.log.error({ peer: hello.from, err: error }, 'failed to accept peer')
      socket.destroy()
    })
  }

  #check (socket: Socket, hello: Hello): PeerRejection | null {
    const { nodeId, clusterId, checkPeer, versions, mismatch, addressOf } = this.#options
    // A node that has just started may not know its own address yet. In this case, the check uses the last known
    // address of the node.
    const host = hostOf(hello.address ?? addressOf(hello.from))
    const reason = mismatch(socket, { id: hello.from, host })
    if (reason !== null) return { code: 'wrong-certificate', reason }
    if (clusterId() !== null && clusterId() !== hello.clusterId) this.#options.onOtherCluster(hello)
    return checkHello(hello, { versions, clusterId: clusterId(), nodeId: nodeId(), checkPeer })
  }

  #accept (socket: Socket, head: Buffer, hello: Hello): void {
    const { from, instance, address, versions } = hello
    const version = commonVersion(versions, this.#options.versions)!
    const { nodeId, log, onAddress, onAccepted, onReceived } = this.#options
    this.#rejections.delete(from)
    this.#instances.setCurrent(from, { instance, address })
    // The previous connection may belong to a process that has crashed.
    this.#connections.get(from)?.close('replaced by a newer connection')
    socket.write(acceptResponse(nodeId(), version))
    log.debug({ peer: from, address, version }, 'accepted connection from peer')
    if (address !== null) onAddress(from, address)
    const connection = new InboundConnection(hello, socket, head, {
      ...this.#options,
      onReceived: (bytes) => onReceived(from, bytes),
      onInvalidData: (error) => {
        log.warn({ peer: from, remoteAddress: socket.remoteAddress, err: error }, 'invalid message from peer')
      },
      onClosed: (reason) => {
        if (this.#connections.get(from) === connection) this.#connections.delete(from)
        log.debug({ peer: from, reason }, 'connection from peer closed')
      },
    })
    this.#connections.set(from, connection)
    onAccepted(from)
  }

  #reject (socket: Socket, { from }: Hello, rejection: PeerRejection): void {
    if (this.#isNewRejection(from, `${rejection.code} ${rejection.reason}`)) {
      // Peers may connect before this node has joined the cluster.
      const level = rejection.code === 'not-ready' ? 'debug' : 'warn'
      this.#options.log[level]({ peer: from, remoteAddress: socket.remoteAddress, ...rejection }, 'rejected peer')
    }
    this.#sendRejection(socket, rejection)
  }

  #sendRejection (socket: Socket, rejection: PeerRejection): void {
    socket.on('error', () => socket.destroy())
    socket.on('end', () => socket.destroy())
    const timer = setTimeout(() => socket.destroy(), rejectionTimeoutMs)
    socket.once('close', () => clearTimeout(timer))
    socket.resume()
    socket.end(rejectResponse(rejection))
  }

  #logRejectedConnection (socket: Duplex, reason: string): void {
    const remoteAddress = remoteAddressOf(socket)
    if (!this.#isNewRejection(`address ${remoteAddress}`, reason)) return
    this.#options.log.warn({ remoteAddress, reason }, 'rejected connection on the peer port')
  }

  /** A repeated rejection is logged only once. */
  #isNewRejection (source: string, reason: string): boolean {
    if (this.#rejections.get(source) === reason) return false
    this.#rejections.set(source, reason)
    return true
  }
}

interface InboundConnectionOptions extends CompleteOptions {
  onReceived: (bytes: number) => void
  onInvalidData: (error: Error) => void
  onClosed: (reason: string) => void
}

/** Followers forward these messages, so the original sender can differ from the connected peer. */
const forwardedTypes: ReadonlySet<string> = new Set(['transfer-leader', 'propose', 'read-index'])

/** Receives the messages and requests of one peer, and sends the responses. */
class InboundConnection {
  readonly clusterVersionMax: number
  readonly #peer: NodeId
  readonly #options: InboundConnectionOptions
  readonly #connection: Connection

  constructor (hello: Hello, socket: Socket, head: Buffer, options: InboundConnectionOptions) {
    const { frameBytesMax, idleMs, onReceived, onInvalidData, onClosed } = options
    this.clusterVersionMax = hello.clusterVersionMax
    this.#peer = hello.from
    this.#options = options
    this.#connection = new Connection(socket, head, {
      frameBytesMax,
      idleMs,
      sendsPings: false,
      onFrame: (kind, payload) => {
        if (kind === frameKinds.message) this.#onMessage(payload)
        else if (kind === frameKinds.request) this.#onRequest(payload)
      },
      onReceived,
      onInvalidData,
      onClosed,
    })
  }

  close (reason: string): void {
    this.#connection.close(reason)
  }

  #onMessage (payload: Buffer): void {
    const message = decodeMessage(payload)
    const { type, from, to } = message
    if (from !== this.#peer && !forwardedTypes.has(type)) throw new RangeError(`message from ${from} on the connection of ${this.#peer}`)
    if (to !== this.#options.nodeId()) throw new RangeError(`message to another node, ${to}`)
    try {
      this.#options.onMessage(message)
    } catch (error) {
      // The message is valid, so this is a bug in this node.
      this.#options.log.error({ peer: this.#peer, type, err: error }, 'failed to handle message from peer')
      this.close('failed to handle a message')
    }
  }

  #onRequest (payload: Buffer): void {
    if (payload.length < 5) throw new RangeError('request without a number or a method')
    void this.#handleRequest(payload.subarray(0, 4), payload[4]!, payload.subarray(5))
  }

  async #handleRequest (number: Buffer, method: number, body: Buffer): Promise<void> {
    try {
      const response = await this.#options.onRequest(this.#peer, method, body)
      this.#respond(frameKinds.response, number, response)
    } catch (error) {
      this.#respond(frameKinds.failure, number, Buffer.from(error instanceof Error ? error.message : String(error)))
    }
  }

  #respond (kind: number, number: Buffer, body: Buffer): void {
    const { bufferBytesMax, frameBytesMax } = this.#options
    const { writer } = this.#connection
    if (writer.pendingBytes > bufferBytesMax) return this.close('the peer does not read the responses to its requests')
    if (body.length + 5 <= frameBytesMax) return writer.writeFrame(kind, [number, body])
    const message = `response of ${body.length} bytes exceeds the frame size limit`
    writer.writeFrame(frameKinds.failure, [number, Buffer.from(message)])
  }
}
