import { createServer, type ServerResponse } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { openPeer, postPeer, type PeerClient } from '../../../plugins/raft/transport/peer-client.ts'

const client: PeerClient = {
  connect: (host, port) => connect(port, host),
  self: () => ({ from: 'a'.repeat(16), address: null }),
}

/** Starts an HTTP server with this handler. Resolves to the address of the server. */
async function listen (t: Test, answer: (response: ServerResponse) => void): Promise<string> {
  const server = createServer((_request, response) => answer(response)).listen(0, '127.0.0.1')
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  await new Promise((resolve) => { server.once('listening', resolve) })
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('times out when a response starts but does not end', async (t) => {
  const address = await listen(t, (response) => { response.writeHead(200).write('{') })
  const answer = postPeer(client, address, '/identity', {}, 100)
  await t.rejects(answer, { name: 'PeerCallError', message: 'no response within 100 ms', cause: { code: 'ETIMEDOUT' } })
})

t.test('rejects when the connection is reset during the response', async (t) => {
  const address = await listen(t, (response) => {
    response.writeHead(200, { 'content-length': 1000 }).write('start', () => { response.socket!.resetAndDestroy() })
  })
  await t.rejects(postPeer(client, address, '/identity', {}), { name: 'PeerCallError' })
  await t.rejects(openPeer(client, address, '/snapshots/1-1').then((response) => text(response)), { code: 'ECONNRESET' })
})
