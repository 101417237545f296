import { request, type ClientRequest, type IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Address } from '../../../discovery/address.ts'
import { handshakePath, helloHeaders, protocolName, readRejection, type Hello, type PeerRejection } from './handshake.ts'
import type { Connect } from './security.ts'

export interface DialOptions {
  address: Address
  hello: Hello
  timeoutMs: number
  connect: Connect
  /** `version` is the protocol version that the peer selected. */
  onConnected: (socket: Socket, head: Buffer, version: number) => void
  onRejected: (rejection: PeerRejection) => void
  /** The connection failed before the peer responded. */
  onFailed: (error: Error) => void
}

/** Longer responses do not come from a Changewell node. */
const rejectionCharsMax = 4096

/**
 * Connects to a peer and sends the handshake. Calls exactly one of the three callbacks, never synchronously. The
 * returned function cancels the attempt.
 */
export function dial (options: DialOptions): () => void {
  const { hello, timeoutMs, onFailed } = options
  let handshake: ClientRequest
  try {
    handshake = sendHandshake(options)
  } catch (error) {
    const immediate = setImmediate(() => onFailed(error as Error))
    return () => { clearImmediate(immediate) }
  }
  let isDone = false
  const finish = (callback?: () => void): void => {
    if (isDone) return
    isDone = true
    clearTimeout(timer)
    callback?.()
  }
  const timer = setTimeout(() => handshake.destroy(new Error(`no response within ${timeoutMs} ms`)), timeoutMs)
  handshake.on('error', (error) => finish(() => onFailed(error)))
  handshake.on('close', () => finish(() => onFailed(new Error('connection closed before a response'))))
  handshake.on('upgrade', ({ headers }: IncomingMessage, socket: Socket, head: Buffer) => {
    if (isDone) return void socket.destroy()
    const version = Number(headers['changewell-protocol'])
    const { oldest, newest } = hello.versions
    const isSupported = version >= oldest && version <= newest
    if (headers.upgrade === protocolName && headers['changewell-node'] === hello.to && isSupported) {
      return finish(() => options.onConnected(socket, head, version))
    }
    socket.destroy()
    const reason = `another server runs at the address of node ${hello.to}`
    finish(() => options.onRejected({ code: 'wrong-node', reason }))
  })
  handshake.on('response', (response) => {
    let body = ''
    response.setEncoding('utf8')
    response.on('error', () => {})
    response.on('data', (text: string) => {
      body += text
      if (body.length > rejectionCharsMax) response.destroy()
    })
    response.on('close', () => {
      handshake.destroy()
      const reason = `unexpected response with status ${response.statusCode}: the server is not a Changewell node`
      finish(() => options.onRejected(readRejection(body) ?? { code: 'protocol', reason }))
    })
  })
  handshake.end()
  return () => {
    finish()
    handshake.destroy()
  }
}

/** Throws if the headers are invalid or the connection cannot be created. */
function sendHandshake ({ address: { host, port }, hello, connect }: DialOptions): ClientRequest {
  return request({
    host,
    port,
    path: handshakePath,
    headers: helloHeaders(hello),
    createConnection: () => connect(host, port, hello.to),
  })
}
