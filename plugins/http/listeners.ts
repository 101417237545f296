import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, type Server, type ServerOptions, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { paceClosing } from '../connections/paced-closing.ts'
import { paceInput } from '../connections/paced-input.ts'

declare module 'fastify' {
  interface FastifyInstance {
    listeners: {
      /** Opens an additional listener for plain HTTP. Resolves to its URL. */
      openPlain: (host: string, port: number) => Promise<string>
      /** Opens a listener for plain HTTP that serves only the health routes. Resolves to its URL. */
      openHealth: (host: string, port: number) => Promise<string>
    }
  }
}

const healthPaths = new Set(['/livez', '/readyz', '/health'])

/**
 * Opens additional listeners with the limits of the main server. Depends on the plugins that their requests use, so
 * that these plugins close after the last request.
 */
async function listeners (app: FastifyInstance): Promise<void> {
  const servers: Array<{ server: Server, releaseInput: () => Promise<void> }> = []

  async function open (kind: 'api' | 'health', handle: RequestListener, host: string, port: number): Promise<string> {
    const { connectionsCheckingInterval } = app.server as Server & ServerOptions
    const { requestTimeout, headersTimeout, keepAliveTimeout, maxHeadersCount } = app.server
    const server = createServer({ requireHostHeader: false, connectionsCheckingInterval }, handle)
    Object.assign(server, { requestTimeout, headersTimeout, keepAliveTimeout, maxHeadersCount })
    app.limitConnections(server, kind)
    server.on('checkExpectation', handle)
    server.on('checkContinue', app.continuing(handle))
    for (const event of ['connect', 'clientError']) server.on(event, (...values) => app.server.emit(event, ...values))
    const releaseInput = paceInput(server)
    paceClosing(server)
    app.connections.watch(server)
    app.closeDeadConnectionsOf(server)
    await once(server.listen(port, host), 'listening')
    servers.push({ server, releaseInput })
    const { address, family, port: actual } = server.address() as AddressInfo
    return `http://${family === 'IPv6' ? `[${address}]` : address}:${actual}`
  }

  const route = (request: IncomingMessage, response: ServerResponse): void => app.routing(request, response)

  app.decorate('listeners', {
    openPlain: (host, port) => open('api', route, host, port),
    openHealth: (host, port) => open('health', (request, response) => {
      const { method = '', url = '' } = request
      const isAllowed = ['GET', 'HEAD'].includes(method) && healthPaths.has(url.split('?', 1)[0]!)
      // Other paths get a 404 response. The error message contains `hiddenUrl`.
      if (!isAllowed) Object.assign(request, { url: '/not-on-the-health-port', hiddenUrl: url })
      route(request, response)
    }, host, port),
  })

  // Stop accepting connections. The shutdown plugin closes the open connections.
  const closed: Promise<void>[] = []
  app.addHook('preClose', async () => {
    await Promise.all(servers.map(({ releaseInput }) => releaseInput()))
    for (const { server } of servers) closed.push(new Promise((resolve) => { server.close(() => resolve()) }))
  })
  app.addHook('onClose', async () => { await Promise.all(closed) })
}

export default fp(listeners, {
  name: 'listeners',
  fastify: '5.x',
  dependencies: ['shutdown', 'stalled-clients', 'problems', 'storage', 'raft', 'queue', 'fairness'],
})
