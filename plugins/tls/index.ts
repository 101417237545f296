import type { Server } from 'node:tls'
import type { FastifyInstance } from 'fastify'
import fp from 'fastify-plugin'
import { unusedGraceMs } from '../http/shutdown.ts'
import { clientCertificates } from './client-certificate.ts'
import { logFailedHandshakes } from './handshake-failure.ts'
import { limitRequestTime, rejectAbortedRequests } from './http2.ts'
import { tlsMetrics } from './metrics.ts'
import { keepDataOfPausedSockets } from '../connections/paused-socket.ts'
import type { Tls } from './tls.ts'

export { Http2Response } from './http2.ts'
export { Tls } from './tls.ts'

declare module 'fastify' {
  interface FastifyInstance {
    tls: Tls
  }
}

export interface TlsPluginOptions {
  /**
   * Create this object with `Tls.open` before the server, because the server needs the TLS options. The plugin closes
   * the object when the app closes.
   */
  tls: Tls
}

/** Updates the certificates of the client port and adds client certificates to requests. For peers, see `tls.peers`. */
async function tlsPlugin (app: FastifyInstance, { tls }: TlsPluginOptions): Promise<void> {
  app.decorate('tls', tls)
  if (tls.clients !== null) {
    const server = app.server as unknown as Server
    // After an outage, thousands of busy clients connect at once. An aborted handshake must start again.
    const abortHandshakes = tls.clients.attach(server, app.config.connectionsMax / 10, tls.replicas)
    app.addHook('preClose', async () => {
      // Other hooks can keep the port open for some time.
      const timer = setInterval(() => { if (!server.listening) abortHandshakes() }, unusedGraceMs).unref()
      server.once('close', () => clearInterval(timer))
    })
    logFailedHandshakes(server, app.log)
    keepDataOfPausedSockets(server)
  }
  if (app.config.http2) {
    limitRequestTime(app, app.config.requestTimeoutSeconds)
    rejectAbortedRequests(app)
  }
  clientCertificates(app)
  tlsMetrics(app.metrics.registry, tls.credentials)
  app.addHook('onClose', () => tls.close())
}

export default fp(tlsPlugin, { name: 'tls', fastify: '5.x', dependencies: ['problems', 'metrics'] })
