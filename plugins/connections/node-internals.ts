/* All uses of undocumented parts of Node.js. A node serves without each of them: see docs/internals/pacing.md. */
import { createServer, IncomingMessage, ServerResponse } from 'node:http'
import { Socket, type Server, type SocketConstructorOpts } from 'node:net'
import { constants } from 'node:os'
import { Duplex, PassThrough } from 'node:stream'
import { Server as TlsServer, TLSSocket, type SecureContext } from 'node:tls'

interface PrivateSocket extends Socket {
  parser?: { incoming?: IncomingMessage | null } | null
  _handle?: {
    getpeername?: (address: object) => number
    readStart?: () => void
    readStop?: () => void
    useUserBuffer?: (buffer: Buffer) => void
  } | null
  _httpMessage?: ServerResponse | null
  _parent?: Socket | null
}

interface PrivateTlsServer extends TlsServer {
  _sharedCreds?: SecureContext | undefined
}

/** Without this option, a probe would load all root certificates. */
const noRoots = { ca: [] }

const tlsProbes = {
  'ordering of TLS handshakes': () => new TlsServer(noRoots).listenerCount('connection') === 1,
  'TLS handshakes without session tickets': () => Boolean((new TlsServer(noRoots) as PrivateTlsServer)._sharedCreds),
  'pacing of running TLS handshakes': () => probeTls(canSetReading),
  'logging of addresses after failed TLS handshakes': () => probeTls((socket) => socket._parent instanceof Socket),
  'detection of reset HTTP/2 connections': () => probeTls((socket) => socket._handle?.getpeername !== undefined),
}

/** For each feature, a test of the parts that it needs. The tests use no network. */
const probes = {
  'fast path and pacing of pipelined requests': canInterceptInput,
  WebSockets: canInterceptInput,
  'shared read buffer': () => probeTls(canShareReadBuffer),
  'pacing of closing connections': () => [Socket.prototype._final, Socket.prototype._destroy].every(Boolean),
  ...tlsProbes,
  'responses to malformed requests on used connections' (socket: PrivateSocket) {
    const response = new ServerResponse(new IncomingMessage(socket))
    response.assignSocket(socket)
    return socket._httpMessage === response
  },
}

type Feature = keyof typeof probes

/** Returns the features for which this version of Node.js lacks a part. */
export function unsupportedFeatures (usesTls: boolean): Feature[] {
  const needed = (Object.keys(probes) as Feature[]).filter((feature) => usesTls || !(feature in tlsProbes))
  return needed.filter((feature) => !supports(feature))
}

function supports (feature: Feature): boolean {
  const socket = new PassThrough() as unknown as Socket
  try {
    return probes[feature](socket)
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}

function probeTls (probe: (socket: PrivateSocket) => boolean): boolean {
  const socket = new TLSSocket(new Socket(), noRoots)
  const isFound = probe(socket)
  socket.destroy()
  return isFound
}

/** The only `data` listener must parse a request before it returns. The parser must stay until a CONNECT request. */
function canInterceptInput (socket: Socket): boolean {
  let requests = 0
  createServer(() => { requests++ }).on('connect', () => {}).emit('connection', socket)
  if (socket.listenerCount('data') !== 1 || !hasParser(socket)) return false
  const parse = interceptInput(socket, () => {})
  parse(Buffer.from('PUT / HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\n\r\n'))
  if (requests !== 1 || !isReceivingBody(socket)) return false
  parse(Buffer.from('1CONNECT a:1 HTTP/1.1\r\nhost: a\r\n\r\n'))
  return !hasParser(socket)
}

/** Passes data to the HTTP parser of Node.js. */
export type Parse = (chunk: Buffer) => void

/** Calls `listener` for each new HTTP/1.1 connection, if `interceptInput` works. */
export function onInterceptable (server: Server, listener: (socket: Socket) => void): void {
  if (!supports('fast path and pacing of pipelined requests')) return
  server.on('setSecureContext' in server ? 'secureConnection' : 'connection', (socket: Socket) => {
    // An HTTP/1.1 connection has one listener, which passes the data to the parser. An HTTP/2 connection has none.
    if (socket.listenerCount('data') === 1) listener(socket)
  })
}

/** Gives the data of a connection to `receive`. Returns the function that has received the data so far. */
export function interceptInput (socket: Socket, receive: Parse): Parse {
  const parse = socket.listeners('data')[0] as Parse
  socket.on('data', receive).off('data', parse)
  return parse
}

const sharedBuffer = Buffer.allocUnsafeSlow(64 * 1024)

/** The fields in which a socket keeps the option `onread`, which only the sockets of clients accept. */
const onreadFields = findOnreadFields()

function findOnreadFields (): Record<symbol, unknown> {
  const onread = { buffer: sharedBuffer, callback: onSharedRead }
  const socket = new Socket({ onread } as SocketConstructorOpts)
  const fields = Object.getOwnPropertySymbols(socket).map((key) => [key, Reflect.get(socket, key)])
  return Object.fromEntries(fields.filter(([, value]) => value === sharedBuffer || value === onSharedRead))
}

function canShareReadBuffer ({ _handle: handle }: PrivateSocket): boolean {
  return Reflect.ownKeys(onreadFields).length === 2 && handle?.useUserBuffer !== undefined
}

/**
 * Makes the reads of a socket cheaper. For each read, Node.js otherwise allocates 64 KiB, moves the data to a second
 * allocation, and schedules a task to read more. The socket still emits its chunks, and can pause. Call this once.
 */
export function shareReadBuffer (socket: PrivateSocket): void {
  if (!canShareReadBuffer(socket)) return
  // With `onread`, the methods of `Socket` would stop reading at each pause, and miss the end of the connection.
  const { pause, resume, read } = Duplex.prototype
  Object.assign(socket, onreadFields, { pause, resume, read })
  socket._handle!.useUserBuffer!(sharedBuffer)
}

/** Returns false if the socket must stop reading. */
function onSharedRead (this: Socket, bytes: number): boolean {
  const chunk = Buffer.allocUnsafe(bytes)
  sharedBuffer.copy(chunk, 0, 0, bytes)
  if (!isFlowing(this)) return this.push(chunk)
  this.emit('data', chunk)
  // If a listener has paused the socket, the stream must learn that its read has ended.
  return isFlowing(this) || this.push(Buffer.alloc(0))
}

function isFlowing (socket: Socket): boolean {
  return socket.readableFlowing === true && socket.readableLength === 0
}

export function canReplaceParser (): boolean {
  return supports('WebSockets')
}

/** Without these listeners for `data`, the HTTP parser gets nothing more from the connection. */
export function listenersOfParser (socket: Socket): Parse[] {
  return socket.listeners('data') as Parse[]
}

/** After a CONNECT request or the end of the connection, Node.js gives the parser to another connection. */
export function hasParser (socket: PrivateSocket): boolean {
  return !socket.destroyed && socket.parser != null
}

/** Returns true if the parser has the head of a request, but not all of its body. */
export function isReceivingBody (socket: PrivateSocket): boolean {
  return socket.parser?.incoming?.complete === false
}

/** Returns true if the socket may have sent a part of a response. */
export function isResponding (socket: PrivateSocket): boolean {
  return socket._httpMessage === undefined ? socket.bytesWritten > 0 : socket._httpMessage?.headersSent === true
}

/** A closed TLS socket no longer has its remote address, but the underlying TCP socket does. */
export function remoteAddressOf (socket: Duplex & Partial<Pick<PrivateSocket, 'remoteAddress' | '_parent'>>): string | undefined {
  return socket.remoteAddress ?? socket._parent?.remoteAddress
}

/** Below a TLS socket, `socket.pause()` has no effect, because OpenSSL gets the data directly. */
export function setReading (socket: PrivateSocket, isOn: boolean): void {
  if (canSetReading(socket)) socket._handle![isOn ? 'readStart' : 'readStop']!()
}

function canSetReading ({ _handle: handle }: PrivateSocket): boolean {
  return handle?.readStart !== undefined && handle.readStop !== undefined
}

/** Puts a TLS socket on top of a TCP socket. `context` replaces that of the server. */
export type StartTls = (socket: Socket, context?: SecureContext) => void

/** Stops the server from starting handshakes itself. Null if that is not possible. */
export function takeTlsStarter (server: PrivateTlsServer): StartTls | null {
  if (!supports('ordering of TLS handshakes')) return null
  const start = server.listeners('connection')[0] as (socket: Socket) => void
  server.off('connection', start)
  return (socket, context) => {
    const usual = server._sharedCreds
    if (usual === undefined) return start.call(server, socket)
    server._sharedCreds = context ?? usual
    try {
      start.call(server, socket)
    } finally {
      server._sharedCreds = usual
    }
  }
}

/** Lets `schedule` decide when each connection of a server closes. */
export function interceptClosing (server: Server, schedule: (close: () => void) => void): void {
  if (!supports('pacing of closing connections')) return
  const methods: Pick<Socket, '_final' | '_destroy'> = {
    _final (done) {
      schedule(() => (Object.getPrototypeOf(this) as Socket)._final.call(this, done))
    },
    _destroy (error: NodeJS.ErrnoException | null, done) {
      const close = (): void => (Object.getPrototypeOf(this) as Socket)._destroy.call(this, error, done)
      // Node.js fails if a destroyed socket gets data. After an error of a read, it has stopped reading.
      if (error?.syscall === 'read') schedule(close)
      else close()
    },
  }
  // With TLS, a connection that still waits for its handshake has only the TCP socket.
  for (const event of ['connection', 'secureConnection']) server.on(event, (socket) => Object.assign(socket, methods))
}

/** Asks the system whether a connection has ended. `remoteAddress` asks only once. False if Node.js cannot tell. */
export function hasLostPeer (socket: PrivateSocket): boolean {
  return socket._handle?.getpeername?.({}) === -constants.errno.ENOTCONN
}
