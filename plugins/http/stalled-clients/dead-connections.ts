import { readFile } from 'node:fs/promises'
import { SocketAddress, type Server, type Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { repeat } from '../../../lib/periodic.ts'
import { hasLostPeer } from '../../connections/node-internals.ts'

declare module 'fastify' {
  interface FastifyInstance {
    /** Adds a server whose dead connections are also closed. */
    closeDeadConnectionsOf: (server: Server) => void
  }
}

const idleMs = 15_000
const checkMs = 10_000

/** A check reads a line for each connection. With this pause, the checks need about a thousandth of a core. */
const pauseMsPerConnection = 10

/**
 * Closes the connections of clients that disappeared without closing them, for example after a power failure. Without
 * this check, the system keeps such a connection for about 15 minutes, and the connection counts towards the limit for
 * streams.
 *
 * TCP keepalive finds dead connections on which no data is waiting: Node.js sends 10 probes, one per second.
 * Keepalive has no effect while sent data is not acknowledged, and Node.js cannot set TCP_USER_TIMEOUT. This check
 * therefore reads the number of retransmissions from Linux. On other systems, a dead connection stays open until the
 * operating system closes it.
 */
export function closeDeadConnections (app: FastifyInstance): void {
  const sockets = new Set<Socket>()
  const watch = (server: Server): void => {
    server.on('connection', (socket) => {
      socket.setKeepAlive(true, idleMs)
      sockets.add(socket)
      socket.once('close', () => sockets.delete(socket))
    })
  }
  watch(app.server)
  app.decorate('closeDeadConnectionsOf', watch)

  let checkedAt = performance.now()
  async function check (): Promise<void> {
    if (sockets.size === 0 || performance.now() - checkedAt < sockets.size * pauseMsPerConnection) return
    checkedAt = performance.now()
    // If a write meets a reset, an HTTP/2 session of Node.js 24 can stop reading without an error.
    if (app.config.http2) {
      for (const socket of sockets) if (hasLostPeer(socket)) socket.destroy()
    }
    const tables = await Promise.all(['tcp', 'tcp6'].map((name) => readFile(`/proc/self/net/${name}`, 'latin1').catch(() => '')))
    const dead = new Set(tables.flatMap(unacknowledged))
    if (dead.size === 0) return
    for (const socket of sockets) {
      if (!dead.has(`${socket.localPort} ${socket.remoteAddress} ${socket.remotePort}`)) continue
      app.log.info({ client: socket.remoteAddress }, 'closing a dead connection')
      socket.destroy()
    }
  }

  app.addHook('onClose', repeat(checkMs, check))
}

/**
 * An established connection with at least 8 retransmissions of the same data, which take about 50 seconds. The fields
 * are: local and remote address, state, queues, timer (1 is the retransmission timer) and retransmissions, all in
 * hexadecimal (https://docs.kernel.org/networking/proc_net_tcp.html).
 */
const retransmitted = /^ *\d+: \w+:(\w+) (\w+):(\w+) 01 \w+:\w+ 01:\w+ 0{6}(?!0[0-7])\w\w /gm

/** Returns the connections whose client acknowledges no data, as `<local port> <remote address> <remote port>`. */
export function unacknowledged (table: string): string[] {
  return [...table.matchAll(retransmitted)].map(([, localPort = '', address = '', port = '']) => (
    `${parseInt(localPort, 16)} ${addressOf(address)} ${parseInt(port, 16)}`))
}

/** Formats an address like `socket.remoteAddress`. The kernel prints 32-bit words in the byte order of the machine. */
function addressOf (hex: string): string {
  const bytes = hex.match(/.{8}/g)!.flatMap((word) => [...Buffer.from(word, 'hex')].reverse())
  if (bytes.length === 4) return bytes.join('.')
  const groups = Buffer.from(bytes).toString('hex').match(/.{4}/g)!
  return new SocketAddress({ family: 'ipv6', address: groups.join(':') }).address
}
