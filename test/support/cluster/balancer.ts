import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import type { Test } from 'tap'
import type { ClusterNode } from './cluster.ts'

/** Starts a TCP load balancer that checks nothing, and returns its URL. The caller can change the list of nodes. */
export async function startBalancer (t: Test, nodes: ClusterNode[]): Promise<string> {
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    const { port, hostname } = new URL(nodes[sockets.push(socket) % nodes.length]!.url)
    pipeline(socket, connect(Number(port), hostname), socket, () => {})
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}
