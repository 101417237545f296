import type { Server, Socket } from 'node:net'

/** Number of HTTP lines that a connection can pass to the parser without a pause. A request has at least two. */
const linesMax = 128

const carriageReturn = 0x0d

/**
 * Limits the work that the data of one HTTP/1.1 connection starts in one turn of the event loop. Node.js reads up to
 * 2 MiB in a turn, which can be 100,000 pipelined requests or 300,000 chunks of a body.
 *
 * Call this function after all other code that replaces the `data` listener of new connections.
 */
export function paceInput (server: Server): void {
  server.on('setSecureContext' in server ? 'secureConnection' : 'connection', (socket: Socket) => {
    // An HTTP/1.1 connection has one listener, which passes the data to the parser. An HTTP/2 connection has none.
    if (socket.listenerCount('data') === 1) pace(socket)
  })
}

function pace (socket: Socket): void {
  const parse = socket.listeners('data')[0] as (chunk: Buffer) => void
  let lines = 0
  let isWaiting = false

  function receive (chunk: Buffer): void {
    // After a CONNECT request or the end of the connection, Node.js gives the parser to another connection.
    if (socket.destroyed || (socket as { parser?: unknown }).parser == null) return
    if (lines >= linesMax) return wait(chunk)
    let end = -1
    let found = 0
    while (found < linesMax && (end = chunk.indexOf(carriageReturn, end + 1)) !== -1) found++
    lines += found
    if (end === -1 || end + 1 === chunk.length) return parse(chunk)
    parse(chunk.subarray(0, end + 1))
    socket.unshift(chunk.subarray(end + 1))
  }

  /** Node.js can resume the socket early, when a route reads a body. */
  function wait (chunk: Buffer): void {
    socket.pause().unshift(chunk)
    if (isWaiting) return
    isWaiting = true
    setImmediate(() => {
      isWaiting = false
      lines = 0
      socket.resume()
    })
  }

  socket.on('data', receive).off('data', parse)
}
