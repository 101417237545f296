import { once } from 'node:events'
import { createServer, request, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'

const firstCopy = /^\/tenants\/[^/]+\/changes\?since=0$/

/**
 * Starts a proxy that sends the first copy of a tenant from memory. A client can then use both cores, as if the node
 * ran on another machine. The proxy forwards all other requests, and does not keep the process running.
 *
 * @returns the URL of the proxy
 */
export async function replayFeed (url: string, tenant: string): Promise<string> {
  const recording = request(`${url}/tenants/${tenant}/changes?since=0`, { headers: { accept: 'application/x-ndjson' } })
  const [feed] = await once(recording.end(), 'response') as [IncomingMessage]
  const chunks: Buffer[] = []
  for await (const chunk of feed) {
    chunks.push(chunk)
    if (Buffer.concat(chunks.slice(-2)).includes('"atEnd":true}}\n')) break
  }
  const body = Buffer.concat(chunks)
  // The proxy cannot forward a WebSocket.
  delete feed.headers['changewell-websocket']
  const proxy = createServer((incoming, response) => {
    const { url: path = '', method, headers } = incoming
    if (firstCopy.test(path)) {
      response.writeHead(200, feed.headers).write(body)
      return
    }
    const outgoing = request(url + path, { method, headers }, (answer) => {
      pipeline(answer, response.writeHead(answer.statusCode!, answer.headers), () => {})
    })
    pipeline(incoming, outgoing, () => {})
  })
  await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
}
