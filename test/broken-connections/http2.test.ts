import { once } from 'node:events'
import { constants } from 'node:http2'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { keysPath } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { delays, requests, type SampleRequest } from './requests.ts'
import { endings, letNodeRead, WatchedNode, type Connection } from './watched-node.ts'

// The client of Node.js completes a request before it resets the stream, so these tests write frames (RFC 9113).
const types = { data: 0, headers: 1, reset: 3, settings: 4, goAway: 7 }
const { NGHTTP2_FLAG_END_HEADERS: endHeaders, NGHTTP2_FLAG_END_STREAM: endStream } = constants

function frameOf (type: number, flags: number, stream: number, payload: Iterable<number>): Buffer {
  const bytes = [...payload]
  return Buffer.from([0, bytes.length >> 8, bytes.length & 0xff, type, flags, 0, 0, 0, stream, ...bytes])
}

/** Returns the frames of stream 1: the headers, and for a body, its data and its end. */
function framesOf ({ method, path, headers, body }: SampleRequest, moreHeaders: object = {}): Buffer[] {
  const all = { ':method': method, ':scheme': 'https', ':authority': 'localhost', ':path': path, ...headers, ...moreHeaders }
  const literal = (text: string): number[] => [text.length, ...Buffer.from(text)]
  const block = Object.entries(all).flatMap(([name, value]) => [0, ...literal(name), ...literal(value)])
  if (body === undefined) return [frameOf(types.headers, endHeaders | endStream, 1, block)]
  return [
    frameOf(types.headers, endHeaders, 1, block),
    frameOf(types.data, 0, 1, Buffer.from(body.slice(0, 16_000))),
    frameOf(types.data, endStream, 1, []),
  ]
}

const node = await WatchedNode.start(t, 'HTTP/2')

async function openSession (): Promise<Connection> {
  const connection = await node.connect()
  connection.socket.write(Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), frameOf(types.settings, 0, 0, [])]))
  await once(connection.socket, 'data')
  return connection
}

const sends = (frame: Buffer) => ({ socket }: Connection): void => {
  socket.write(frame)
  setTimeout(() => socket.destroy(), 50)
}

const allEndings = {
  ...endings,
  'cancels the stream': sends(frameOf(types.reset, 0, 1, [0, 0, 0, constants.NGHTTP2_CANCEL])),
  'resets the stream without an error': sends(frameOf(types.reset, 0, 1, [0, 0, 0, constants.NGHTTP2_NO_ERROR])),
  'resets the stream with an error': sends(frameOf(types.reset, 0, 1, [0, 0, 0, constants.NGHTTP2_INTERNAL_ERROR])),
  'ends the session with an error': sends(frameOf(types.goAway, 0, 0, [0, 0, 0, 0, 0, 0, 0, constants.NGHTTP2_INTERNAL_ERROR])),
}

const stages: Record<string, { frames: number, wait: () => unknown, headers?: object }> = {
  'after the headers': { frames: 1, wait: letNodeRead },
  'within the body': { frames: 2, wait: letNodeRead },
  'before the node has read the request': { frames: 3, wait: () => {} },
  'after the request': { frames: 3, wait: () => sleep(5) },
}
for (const [stage, headers] of Object.entries(delays)) stages[stage] = { frames: 3, wait: letNodeRead, headers }

t.test('a client that leaves causes no internal error', async (t) => {
  for (const [stage, { frames, wait, headers }] of Object.entries(stages)) {
    for (const [ending, end] of Object.entries(allEndings)) {
      for (const request of [...requests, { method: 'GET', path: '/whoami', headers: { authorization: node.authorization } }]) {
        const connection = await openSession()
        connection.socket.write(Buffer.concat(framesOf(request, headers).slice(0, frames)))
        await wait()
        end(connection)
      }
      t.strictSame(await node.alarms(), [], `${ending} ${stage}`)
    }
  }
})

t.test('stores a body only if it is complete', async (t) => {
  const writes: Record<string, (key: string) => SampleRequest> = {
    text: (key) => ({ method: 'PUT', path: `${keysPath}/${key}/text`, headers: { 'content-type': 'text/plain' }, body: 'a' }),
    consul: (key) => ({ method: 'PUT', path: `/v1/kv/settings/${key}`, headers: { 'content-type': 'text/plain' }, body: 'a' }),
  }
  let count = 0
  for (const [name, write] of Object.entries(writes)) {
    for (const [ending, end] of Object.entries(allEndings)) {
      for (const isRead of [true, false]) {
        const key = `cut-${++count}`
        const connection = await openSession()
        connection.socket.write(Buffer.concat(framesOf(write(key)).slice(0, -1)))
        if (isRead) await letNodeRead()
        end(connection)
        t.strictSame([await node.alarms(), (await node.get(`${keysPath}/${key}`)).status], [[], 404], `${name}: ${ending}`)
      }
    }
    const { socket } = await openSession()
    socket.write(Buffer.concat(framesOf(write(name))))
    await waitFor(async () => (await node.get(`${keysPath}/${name}`)).status === 200, 'the complete value')
    t.equal((await node.get(`${keysPath}/${name}`)).body.data, 'a', `${name}: a complete body needs no length`)
    socket.destroy()
  }
})

t.test('keeps no upload of a client that has left', async (t) => {
  t.equal(await node.stop(), 0)
})
