import type { Socket } from 'node:net'
import { backoffMs, withJitter } from '../../../lib/retry.ts'
import { splitAddress, type Address } from '../../../discovery/address.ts'
import { readU64 } from '../../../lib/binary.ts'
import type { Message, NodeId } from '../core/index.ts'
import { messageBytesMax } from './codec.ts'
import { Connection } from './connection.ts'
import { dial } from './dial.ts'
import { frameKinds } from './frames.ts'
import type { PeerRejection } from './handshake.ts'
import type { CompleteOptions } from './options.ts'
import { PeerError, PendingRequests } from './requests.ts'

/** The state of the connection to a peer, for the cluster API and the metrics. */
export interface PeerStatus {
  id: NodeId
  address: string | null
  /** True if this node can send to the peer. */
  connected: boolean
  /** Start of the current connection in milliseconds since 1970; null without a connection. */
  since: number | null
  /** When data last arrived from the peer on any connection, in milliseconds since 1970; null if never. */
  lastSeen: number | null
  bytesSent: number
  bytesReceived: number
  messagesDropped: number
  /** Why the peer rejected this node; null after a successful connection. */
  rejection: PeerRejection | null
}

/** Sends messages and requests to one peer. Keeps a connection to the peer open, and reconnects with backoff. */
export class Peer {
  readonly id: NodeId
  readonly #options: CompleteOptions
  #backoffStep = 0
  readonly #requests: PendingRequests
  #connection: Connection | null = null
  #connectedSince: number | null = null
  /** Cancels the current connection attempt. */
  #cancelDial: (() => void) | null = null
  #retryTimer: NodeJS.Timeout | null = null
  /** The address of the peer at the last attempt. */
  #address: string | null = null
  /** The address of this node, as sent to the peer in the last connection attempt. */
  #advertisedAddress: string | null = null
  #lastSeen: number | null = null
  /** Bytes sent on previous connections. */
  #previousBytesSent = 0
  #bytesReceived = 0
  #messagesDropped = 0
  #rejection: PeerRejection | null = null
  /** The last unexpected connection error. If the same error occurs again, no second warning is logged. */
  #lastError: string | null = null
  /** True after the send buffer was full. Messages are dropped until half of the buffer is sent. */
  #isFull = false
  /** True if `onUnreachable` was called and the peer has not recovered yet. */
  #isUnreachable = false
  readonly #sockets = new Set<Socket>()
  #closed = false

  constructor (id: NodeId, options: CompleteOptions) {
    this.id = id
    this.#options = options
    this.#requests = new PendingRequests(id)
    this.#dial()
  }

  get status (): PeerStatus {
    return {
      id: this.id,
      address: this.#options.addressOf(this.id),
      connected: this.#connection !== null,
      since: this.#connectedSince,
      lastSeen: this.#lastSeen,
      bytesSent: this.#previousBytesSent + (this.#connection?.writer.sentBytes ?? 0),
      bytesReceived: this.#bytesReceived,
      messagesDropped: this.#messagesDropped,
      rejection: this.#rejection,
    }
  }

  /**
   * Reconnects immediately if the address of the peer or of this node has changed. The handshake is the only message
   * that contains the address of this node.
   */
  refresh (): void {
    if (!this.#hasAddressChanged) return
    if (this.#connection === null) return this.connectNow()
    const isOwnAddress = this.#advertisedAddress !== this.#options.advertisedAddress()
    this.#connection.close(isOwnAddress ? 'the address of this node changed' : 'the address of the peer changed')
  }

  get #hasAddressChanged (): boolean {
    const { addressOf, advertisedAddress } = this.#options
    return addressOf(this.id) !== this.#address || advertisedAddress() !== this.#advertisedAddress
  }

  /** Skips the backoff, for example because the peer has just connected to this node. */
  connectNow (): void {
    if (this.#closed || this.#connection !== null || (this.#cancelDial !== null && !this.#hasAddressChanged)) return
    this.#backoffStep = 0
    this.#dial()
  }

  /** Counts data that arrives from the peer, on either of the two connections between the nodes. */
  countReceived (bytes: number): void {
    this.#lastSeen = Date.now()
    this.#bytesReceived += bytes
  }

  send (message: Message): void {
    const connection = this.#connection
    const { frameBytesMax, log } = this.#options
    if (connection === null || this.#isBufferFull(connection)) return this.#drop()
    if (messageBytesMax(message) >= frameBytesMax) {
      const fields = { peer: this.id, type: message.type, bytes: messageBytesMax(message), frameBytesMax }
      if (!this.#isUnreachable) log.error(fields, 'message exceeds the frame size limit, dropped')
      return this.#drop()
    }
    connection.writer.writeMessage(message)
  }

  request (method: number, body: Buffer, timeoutMs: number): Promise<Buffer> {
    const connection = this.#connection
    if (connection === null) return Promise.reject(new PeerError(`not connected to ${this.id}`, false))
    if (this.#isBufferFull(connection)) return Promise.reject(new PeerError(`send buffer for ${this.id} is full`, false))
    if (body.length + 6 > this.#options.frameBytesMax) {
      return Promise.reject(new PeerError(`request of ${body.length} bytes exceeds the frame size limit`, false))
    }
    return this.#requests.add(timeoutMs, (number) => {
      const head = Buffer.allocUnsafe(5)
      head.writeUInt32BE(number, 0)
      head[4] = method
      connection.writer.writeFrame(frameKinds.request, [head, body])
    })
  }

  /** Resolves when all sockets are closed. */
  async close (): Promise<void> {
    this.#closed = true
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer)
    this.#cancelDial?.()
    this.#connection?.close('closed by this node')
    await Promise.all([...this.#sockets].map((socket) => new Promise<void>((resolve) => {
      socket.once('close', resolve)
      socket.destroy()
    })))
  }

  #isBufferFull ({ writer }: Connection): boolean {
    const { bufferBytesMax } = this.#options
    this.#isFull = writer.pendingBytes >= (this.#isFull ? bufferBytesMax / 2 : bufferBytesMax)
    if (!this.#isFull) this.#isUnreachable = false
    return this.#isFull
  }

  #drop (): void {
    this.#messagesDropped++
    this.#reportUnreachable()
  }

  #reportUnreachable (): void {
    if (this.#isUnreachable || this.#closed) return
    this.#isUnreachable = true
    this.#options.onUnreachable(this.id)
  }

  #dial (): void {
    const {
      nodeId, instance, addressOf, advertisedAddress, versions, clusterVersionMax, dialTimeoutMs, connect,
    } = this.#options
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer)
    this.#retryTimer = null
    this.#cancelDial?.()
    this.#cancelDial = null
    const clusterId = this.#options.clusterId()
    this.#address = addressOf(this.id)
    const address = this.#parseAddress()
    if (clusterId === null || address === null) return this.#scheduleRetry()
    this.#advertisedAddress = advertisedAddress()
    this.#cancelDial = dial({
      address,
      hello: {
        versions, clusterVersionMax, clusterId, from: nodeId(), instance, to: this.id, address: this.#advertisedAddress,
      },
      timeoutMs: dialTimeoutMs,
      connect: (host, port, id) => this.#track(connect(host, port, id)),
      onConnected: (socket, head, version) => {
        this.#cancelDial = null
        this.#onConnected(socket, head, version)
      },
      onRejected: (rejection) => {
        this.#cancelDial = null
        this.#onRejected(rejection)
        this.#scheduleRetry()
      },
      onFailed: (error) => {
        this.#cancelDial = null
        this.#logFailure(error)
        this.#scheduleRetry()
      },
    })
  }

  #parseAddress (): Address | null {
    if (this.#address === null) return null
    try {
      return splitAddress(this.#address)
    } catch (error) {
      this.#options.log.debug({ peer: this.id, err: error }, 'invalid peer address')
      return null
    }
  }

  #track (socket: Socket): Socket {
    this.#sockets.add(socket)
    return socket.once('close', () => this.#sockets.delete(socket))
  }

  /** Network errors are normal while a peer is down. Other errors, such as a bad certificate, get one warning. */
  #logFailure (error: NodeJS.ErrnoException): void {
    const isNetworkError = error.code === undefined || /^E(?!RR_)[A-Z_]+$/.test(error.code)
    const isNew = !isNetworkError && this.#lastError !== error.message
    this.#lastError = isNetworkError ? null : error.message
    this.#options.log[isNew ? 'warn' : 'debug']({ peer: this.id, address: this.#address, err: error },
      'failed to connect to peer')
  }

  #onConnected (socket: Socket, head: Buffer, version: number): void {
    const { log, idleMs, frameBytesMax, backoffMaxMs, onConnected, onClock } = this.#options
    const startedAt = performance.now()
    const connection = new Connection(socket, head, {
      frameBytesMax,
      idleMs,
      sendsPings: true,
      onFrame: (kind, payload) => {
        if (kind === frameKinds.response) this.#requests.onResponse(payload)
        else if (kind === frameKinds.failure) this.#requests.onFailure(payload)
        else if (kind === frameKinds.pong && payload.length >= 8) onClock(this.id, readU64(payload, 0))
      },
      onReceived: (bytes) => this.countReceived(bytes),
      onInvalidData: (error) => {
        log.warn({ peer: this.id, address: this.#address, err: error }, 'invalid response from peer')
      },
      onClosed: (reason) => {
        // Keep the backoff if the connection broke soon after the handshake.
        if (performance.now() - startedAt > backoffMaxMs) this.#backoffStep = 0
        this.#onDisconnected(connection, reason)
      },
    })
    this.#connection = connection
    this.#connectedSince = this.#lastSeen = Date.now()
    this.#rejection = null
    this.#lastError = null
    this.#isFull = false
    this.#isUnreachable = false
    log.info({ peer: this.id, address: this.#address, version }, 'connected to peer')
    onConnected(this.id)
  }

  #onDisconnected (connection: Connection, reason: string): void {
    this.#connection = null
    this.#connectedSince = null
    this.#previousBytesSent += connection.writer.sentBytes
    this.#requests.failAll(reason)
    if (this.#closed) return
    // After an address change, this node closes the connection on purpose.
    const level = this.#hasAddressChanged ? 'debug' : 'warn'
    this.#options.log[level]({ peer: this.id, address: this.#address, reason }, 'lost connection to peer')
    this.#reportUnreachable()
    if (this.#hasAddressChanged) this.#dial()
    else this.#scheduleRetry()
  }

  /** Reports a rejection only if it differs from the previous one. */
  #onRejected (rejection: PeerRejection): void {
    const previous = this.#rejection
    this.#rejection = rejection
    if (previous?.code === rejection.code && previous.reason === rejection.reason) return
    const { log, onRejected } = this.#options
    // `not-ready` is normal while a node joins the cluster.
    const level = rejection.code === 'not-ready' ? 'debug' : 'warn'
    log[level]({ peer: this.id, address: this.#address, ...rejection }, 'rejected by peer')
    onRejected(this.id, rejection)
  }

  #scheduleRetry (): void {
    // A callback may have closed this peer or started another attempt.
    if (this.#closed || this.#retryTimer !== null || this.#cancelDial !== null || this.#connection !== null) return
    const delayMs = backoffMs(this.#backoffStep++, this.#options.backoffMinMs, this.#options.backoffMaxMs)
    this.#retryTimer = setTimeout(() => this.#dial(), withJitter(delayMs))
  }
}
