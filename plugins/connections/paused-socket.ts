import type { IncomingMessage } from 'node:http'
import type { Server } from 'node:tls'

/** Events that a server emits for a new request. */
const requestEvents = ['request', 'checkContinue', 'checkExpectation']

/**
 * Prevents Node.js from closing a connection if a request arrives before the client has read the previous response.
 *
 * In this case, Node.js pauses the socket and the HTTP parser. A paused TLS socket still passes received data to the
 * paused parser, which fails with HPE_PAUSED. With a listener for `data`, the socket keeps the data until Node.js
 * resumes the socket. The listener makes a socket slower, so it is added only to paused sockets.
 */
export function keepDataOfPausedSockets (server: Server): void {
  for (const event of requestEvents) {
    server.prependListener(event, ({ httpVersionMajor, socket }: IncomingMessage) => {
      // The socket keeps the data even after the listener is removed.
      if (httpVersionMajor === 1 && socket.isPaused()) socket.on('data', ignore).off('data', ignore)
    })
  }
}

function ignore (): void {}
