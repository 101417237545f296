import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { pipeline, type Duplex } from 'node:stream'
import type { Test } from 'tap'

export interface Relay {
  port: number
  /** The number of connections so far. */
  connections: number
  /** Closes the port and all connections. */
  close: () => void
}

/** Forwards TCP connections to a port on 127.0.0.1. Unlike `FaultProxy`, a relay works with TLS. */
export async function relay (t: Test, target: number, host = '127.0.0.1'): Promise<Relay> {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    result.connections++
    sockets.add(socket)
    join(socket, target)
  })
  await once(server.listen(0, host), 'listening')
  const result = {
    port: (server.address() as AddressInfo).port,
    connections: 0,
    close () {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
  t.teardown(result.close)
  return result
}

/** Connects a socket to a port on 127.0.0.1. */
export function join (socket: Duplex, port: number): void {
  pipeline(socket, connect(port, '127.0.0.1'), socket, () => {})
}
