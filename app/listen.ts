import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { splitAddress } from '../discovery/address.ts'
import { listenAddress } from './listen-address.ts'
import { ofPeers } from './start-failure.ts'

export interface OpenPorts {
  url: string
  /** The listen address for other nodes, as host:port. */
  peerAddress: string
  /** The URLs of the optional listeners, by label. */
  listeners: Record<string, string>
  /** Joining can take a long time. The node serves requests and reports its state during that time. */
  joined: Promise<void>
}

/** Opens all listeners, and starts joining the cluster. */
export async function listen (app: FastifyInstance): Promise<OpenPorts> {
  const { config } = app
  const listenTextResolver = (address: string): string => `listening for clients at ${address}`
  // Pass IP addresses to Fastify, not host names. For the name localhost, Fastify would open a second listener on ::1.
  // The second listener would ignore the connection limits and the handler for malformed requests. Fastify would also
  // close the second listener too late: after the database.
  const host = await listenAddress(config.host)
  const peerHost = await listenAddress(config.peerHost).catch(ofPeers)
  const peerAddress = await app.raft.listen(peerHost, config.peerPort).catch(ofPeers)
  // The system drops the connections that overflow the backlog, and their clients repeat them at growing intervals.
  const url = await app.listen({ host, port: config.port, backlog: config.connectionsMax, listenTextResolver })
    .catch((error: unknown) => { throw app.extensions.routes.withPlugin(error) })
  const listeners = await openOptionalListeners(app, host)
  const peer = { host: peerHost, port: splitAddress(peerAddress).port }
  const api = { host, port: (app.server.address() as AddressInfo).port }
  return { url, peerAddress, listeners, joined: app.raft.announce({ peer, api }) }
}

/** Opens the plain HTTP and health listeners if they are configured. */
async function openOptionalListeners (app: FastifyInstance, host: string): Promise<Record<string, string>> {
  const { httpHost, httpPort, healthPort } = app.config
  const listeners: Record<string, string> = {}
  if (httpPort !== null) {
    listeners['Plain HTTP'] = await app.listeners.openPlain(await listenAddress(httpHost), httpPort)
    app.log.info(`listening for clients without TLS at ${listeners['Plain HTTP']}`)
  }
  if (healthPort !== null) {
    listeners.Health = await app.listeners.openHealth(host, healthPort)
    app.log.info(`listening for health checks at ${listeners.Health}`)
  }
  return listeners
}
