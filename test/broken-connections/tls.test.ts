import { once } from 'node:events'
import { Duplex } from 'node:stream'
import type { ConnectionOptions } from 'node:tls'
import t from 'tap'
import { textOf } from './requests.ts'
import { endings, ignore, WatchedNode, type Connection } from './watched-node.ts'

const whoami = textOf({ method: 'GET', path: '/whoami' })
const http1 = { ALPNProtocols: ['http/1.1'] }

/** Connects, and sends the first writes of the TLS client. `change` alters the last of them. */
async function sendFlights (
  node: WatchedNode, options: ConnectionOptions, count: number, change: (bytes: Buffer) => Buffer
): Promise<Connection> {
  const tcp = await node.connectTcp()
  await new Promise<void>((resolve) => {
    const wire = new Duplex({
      read: ignore,
      write (bytes: Buffer, _encoding, done) {
        if (--count > 0) return void tcp.write(bytes, done)
        tcp.write(change(bytes))
        resolve()
      },
    })
    tcp.on('data', (bytes) => wire.push(bytes)).on('close', resolve)
    const socket = node.startTls({ ...options, socket: wire }).on('secureConnect', () => setImmediate(() => socket.write(whoami)))
  })
  return { tcp, socket: tcp }
}

const changes: Record<string, (bytes: Buffer) => Buffer> = {
  missing: () => Buffer.alloc(0),
  incomplete: (bytes) => bytes.subarray(0, -5),
  damaged: (bytes) => Buffer.from(bytes).fill(0, Math.max(0, bytes.length - 16)),
  complete: (bytes) => bytes,
}

for (const protocol of ['HTTPS', 'HTTP/2'] as const) {
  t.test(`${protocol}: broken and resumed handshakes cause no internal error`, async (t) => {
    const node = await WatchedNode.start(t, protocol)
    for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
      let session: Buffer | undefined
      for (const isResumed of [false, true]) {
        const { socket } = await node.connectTls({ ...http1, maxVersion, session })
        socket.write(whoami)
        t.match(String(await once(socket, 'data')), '"identity":"web"')
        t.equal(socket.isSessionReused(), isResumed)
        const options = { maxVersion, session }
        session = socket.getSession()
        socket.destroy()
        for (const [name, change] of Object.entries(changes)) {
          for (const count of [1, 2, 3]) {
            for (const end of Object.values(endings)) end(await sendFlights(node, options, count, change))
          }
          t.strictSame(await node.alarms(), [], `${maxVersion}, resumed: ${isResumed}, the last record is ${name}`)
        }
      }
    }
  })

  t.test(`${protocol}: refuses a renegotiation without an internal error`, async (t) => {
    const node = await WatchedNode.start(t, protocol)
    const stream = textOf({ method: 'GET', path: '/changes?since=4', headers: { accept: 'application/x-ndjson' } })
    for (const text of [whoami, whoami + whoami.slice(0, 10), stream]) {
      const { socket } = await node.connectTls({ ...http1, maxVersion: 'TLSv1.2' })
      socket.write(text)
      await once(socket, 'data')
      const error = await new Promise((resolve) => {
        socket.on('error', resolve).renegotiate({}, resolve)
        socket.write('G')
      })
      t.type(error, Error)
      socket.destroy()
    }
    t.strictSame(await node.alarms(), [])
  })
}
