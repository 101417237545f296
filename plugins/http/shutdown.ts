import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { ServerHttp2Session } from 'node:http2'
import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'

declare module 'fastify' {
  interface FastifyInstance {
    connections: {
      /** Adds a server whose connections are also closed when the node stops. */
      watch: (server: Server) => void
      /** Lets `CHANGEWELL_SHUTDOWN_SECONDS` count from now, instead of from the call of `close`. */
      startTimeout: () => void
      /** From now on, closes each connection after its next response. */
      endKeepAlive: () => void
      /** Closes the connections that have no open request. */
      closeIdle: () => void
    }
  }
}

/** Interval for closing idle connections during shutdown. */
const intervalMs = 50

/**
 * Time for a new connection to send its first request. Closing the connection earlier could drop a request that the
 * client has already sent.
 */
export const unusedGraceMs = 1000

/**
 * Closes connections while the node stops. Fastify closes only connections that are idle when the shutdown starts. This
 * plugin also closes:
 *
 * - connections that become idle later
 * - connections that never sent a request, which Node.js does not treat as idle
 * - connections with unfinished requests, after `CHANGEWELL_SHUTDOWN_SECONDS`
 *
 * The time limit leaves time to flush the database before a supervisor kills the process.
 */
async function shutdown (app: FastifyInstance): Promise<void> {
  const { config: { shutdownSeconds } } = app
  const servers = new Set<Server>()
  const unused = new Set<Socket>()
  const sessions = new Set<ServerHttp2Session>()
  /**
   * Number of open responses for each HTTP/1.1 connection to an HTTP/2 server. Needed to find idle connections, because
   * an HTTP/2 server has no method that closes them.
   */
  const openResponses = new Map<Socket, number>()
  let timer: NodeJS.Timeout | undefined
  let deadline = Infinity
  let keepsAlive = true

  function watch (server: Server): void {
    servers.add(server)
    // With TLS, the socket of a request is the TLS socket, not the TCP socket of the event `connection`.
    server.on('setSecureContext' in server ? 'secureConnection' : 'connection', (socket: Socket) => {
      unused.add(socket)
      socket.once('close', () => unused.delete(socket))
    })
    server.on('request', ({ socket }: IncomingMessage) => unused.delete(socket))
    server.on('session', (session: ServerHttp2Session) => {
      for (const socket of unused) if (socket.remotePort === session.socket.remotePort) unused.delete(socket)
      sessions.add(session)
      session.once('close', () => sessions.delete(session))
    })
    if (!('closeAllConnections' in server)) countResponses(server)
  }

  function countResponses (server: Server): void {
    server.on('request', ({ socket, httpVersionMajor }: IncomingMessage, response: ServerResponse) => {
      if (httpVersionMajor !== 1) return
      if (!openResponses.has(socket)) socket.once('close', () => openResponses.delete(socket))
      openResponses.set(socket, (openResponses.get(socket) ?? 0) + 1)
      response.once('close', () => {
        if (openResponses.has(socket)) openResponses.set(socket, openResponses.get(socket)! - 1)
      })
    })
  }

  function closeIdle (): void {
    for (const server of servers) if ('closeIdleConnections' in server) server.closeIdleConnections()
    for (const [socket, count] of openResponses) if (count === 0) socket.destroy()
    // An HTTP/2 session completes its open requests before it closes.
    for (const session of sessions) if (!session.closed) session.close()
  }

  function abortAll (): void {
    for (const server of servers) if ('closeAllConnections' in server) server.closeAllConnections()
    for (const socket of openResponses.keys()) socket.destroy()
    for (const session of sessions) session.destroy()
  }

  function startTimeout (): void {
    deadline = Math.min(deadline, performance.now() + shutdownSeconds * 1000)
  }

  function endKeepAlive (): void {
    keepsAlive = false
    app.stopFastPath()
    for (const session of sessions) if (!session.closed) session.close()
  }

  app.decorate('connections', { watch, startTimeout, endKeepAlive, closeIdle })
  watch(app.server)
  app.addHook('preClose', async () => {
    startTimeout()
    keepsAlive = false
    const start = performance.now()
    let isAborted = false
    timer = setInterval(() => {
      closeIdle()
      if (performance.now() - start < unusedGraceMs) return
      for (const socket of unused) socket.destroy()
      if (performance.now() < deadline) return
      if (!isAborted) app.log.warn({ shutdownSeconds }, 'shutdown timeout, aborting open requests')
      isAborted = true
      abortAll()
    }, intervalMs)
  })
  app.addHook('onSend', (request, reply, _payload, done) => {
    // While readers move, a refused client needs a new connection to reach another node behind a load balancer.
    const isLast = !keepsAlive || (deadline !== Infinity && reply.statusCode >= 400)
    // HTTP/2 does not allow the header `connection`.
    if (isLast && request.raw.httpVersionMajor === 1) reply.header('connection', 'close')
    done()
  })
  // The time limit applies only to the server, not to the plugins that close after it, such as the database.
  app.server.once('close', () => clearInterval(timer))
  app.addHook('onClose', async () => clearInterval(timer))
}

export default fp(shutdown, { name: 'shutdown', fastify: '5.x', dependencies: ['fast-path'] })
