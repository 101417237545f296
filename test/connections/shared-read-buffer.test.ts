import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import { test, type Test } from 'tap'
import { shareReadBuffer } from '../../plugins/connections/node-internals.ts'
import { authority, leaf } from '../support/certificates.ts'
import { waitFor } from '../support/wait-for.ts'

const issuer = authority('Server CA')
const host = '127.0.0.1'

/** Returns both ends of a connection. */
async function open (t: Test, isSecure: boolean): Promise<{ sender: Socket, receiver: Socket }> {
  const { certificate: cert, key } = leaf(issuer)
  const server = isSecure ? createTlsServer({ cert, key }) : createServer()
  await once(server.listen(0, host), 'listening')
  const { port } = server.address() as AddressInfo
  const sender = isSecure ? connectTls({ host, port, ca: issuer.certificate }) : connect(port, host)
  const [receiver] = await once(server, isSecure ? 'secureConnection' : 'connection') as [Socket]
  server.close()
  t.teardown(() => { for (const socket of [sender, receiver]) socket.destroy() })
  for (const socket of [sender, receiver]) socket.on('error', () => {})
  shareReadBuffer(receiver)
  return { sender, receiver }
}

for (const isSecure of [false, true]) {
  test(`stops reading during a pause, and keeps all chunks intact${isSecure ? ', with TLS' : ''}`, async (t) => {
    const { sender, receiver } = await open(t, isSecure)
    // The pacing of input pauses in this way.
    receiver.once('data', (chunk: Buffer) => receiver.pause().unshift(chunk))
    const sent = randomBytes(4 * 1024 * 1024)
    sender.end(sent)
    await waitFor(() => receiver.readableLength >= receiver.readableHighWaterMark, 'a full stream')
    // A socket that still reads gets more data in each turn.
    for (let turn = 0; turn < 100; turn++) await setImmediate()
    t.ok(receiver.bytesRead <= 256 * 1024, `has read ${receiver.bytesRead} bytes`)
    const chunks: Buffer[] = []
    await once(receiver.on('data', (chunk: Buffer) => chunks.push(chunk)).resume(), 'end')
    t.ok(Buffer.concat(chunks).equals(sent))
  })
}

test('notices a reset during a pause', async (t) => {
  const { sender, receiver } = await open(t, false)
  sender.write('a')
  await once(receiver, 'data')
  await setImmediate()
  receiver.pause()
  sender.resetAndDestroy()
  await t.resolves(waitFor(() => receiver.destroyed, 'the end of the connection'))
})
