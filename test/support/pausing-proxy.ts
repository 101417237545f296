import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Test } from 'tap'

/** Returns the URL of a proxy that runs `meanwhile` before it forwards the first request with this start of a path. */
export async function startPausingProxy (
  t: Test, target: string, path: string, meanwhile: () => Promise<unknown>
): Promise<string> {
  let hasPaused = false
  const server = createServer(async (incoming, outgoing) => {
    const { url, method, headers } = incoming
    if (!hasPaused && url!.startsWith(path)) {
      hasPaused = true
      await meanwhile()
    }
    incoming.pipe(request(target + url, { method, headers, agent: false }, (response) => {
      response.pipe(outgoing.writeHead(response.statusCode!, response.headers))
    }).on('error', () => outgoing.destroy()))
  })
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}
