import { once } from 'node:events'
import { createServer, request as sendRequest, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline, type Duplex } from 'node:stream'
import type { Test } from 'tap'
import { join } from './relay.ts'

export interface ForwardProxy {
  url: string
  /** The method and the target of all requests so far. */
  requests: string[]
}

/**
 * Starts a proxy for outgoing requests, as companies use it. All host names lead to 127.0.0.1.
 *
 * @param ports the proxy refuses all other ports
 * @param authorization the required value of `Proxy-Authorization`
 */
export async function forwardProxy (t: Test, ports: readonly number[], authorization?: string): Promise<ForwardProxy> {
  const requests: string[] = []
  const tunnels = new Set<Duplex>()
  const statusOf = ({ method, url, headers }: IncomingMessage, port: string): number => {
    requests.push(`${method} ${url}`)
    if (headers['proxy-authorization'] !== authorization) return 407
    return ports.includes(Number(port)) ? 200 : 403
  }
  const server = createServer((request, response) => {
    const { port, pathname, search } = new URL(request.url!)
    const status = statusOf(request, port)
    if (status !== 200) return void response.writeHead(status).end()
    const { method, headers } = request
    const sent = sendRequest({ host: '127.0.0.1', port, path: pathname + search, method, headers, agent: false }, (received) => {
      response.writeHead(received.statusCode!, received.headers).flushHeaders()
      pipeline(received, response, () => {})
    })
    request.pipe(sent).on('error', () => response.destroy())
  })
  server.on('connect', (request: IncomingMessage, socket: Duplex) => {
    const { port } = new URL(`http://${request.url}`)
    const status = statusOf(request, port)
    tunnels.add(socket.on('error', () => {}))
    socket.write(`HTTP/1.1 ${status} Status\r\n\r\n`)
    if (status === 200) join(socket, Number(port))
    else socket.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
    for (const socket of tunnels) socket.destroy()
  })
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests }
}
