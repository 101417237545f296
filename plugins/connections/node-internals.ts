import { createServer, type IncomingMessage } from 'node:http'
import type { Server, Socket } from 'node:net'
import { PassThrough } from 'node:stream'

/** Passes data to the HTTP parser of Node.js. */
export type Parse = (chunk: Buffer) => void

/** Calls `listener` for each new HTTP/1.1 connection, unless `canInterceptInput` is false. */
export function onInterceptable (server: Server, listener: (socket: Socket) => void): void {
  if (!canInterceptInput()) return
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

/** After a CONNECT request or the end of the connection, Node.js gives the parser to another connection. */
export function hasParser (socket: Socket): boolean {
  return !socket.destroyed && (socket as { parser?: unknown }).parser != null
}

/** Returns true if the parser has the head of a request, but not all of its body. */
export function isReceivingBody (socket: Socket): boolean {
  return (socket as { parser?: { incoming?: IncomingMessage | null } | null }).parser?.incoming?.complete === false
}

/**
 * Tests the undocumented behaviour of `node:http` that this file relies on, with a connection in memory. The only
 * `data` listener must parse a request before it returns, and `hasParser` must be true until a CONNECT request.
 */
export function canInterceptInput (): boolean {
  const socket = new PassThrough() as unknown as Socket
  let requests = 0
  createServer(() => { requests++ }).on('connect', () => {}).emit('connection', socket)
  try {
    if (socket.listenerCount('data') !== 1 || !hasParser(socket)) return false
    const parse = interceptInput(socket, () => {})
    parse(Buffer.from('GET / HTTP/1.1\r\nhost: a\r\n\r\n'))
    if (requests !== 1) return false
    parse(Buffer.from('CONNECT a:1 HTTP/1.1\r\nhost: a\r\n\r\n'))
    return !hasParser(socket)
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}
