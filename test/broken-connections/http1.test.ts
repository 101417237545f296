import { once } from 'node:events'
import t from 'tap'
import { keysPath } from '../support/node.ts'
import { delays, requests, textOf, type SampleRequest } from './requests.ts'
import { endings, ignore, letNodeRead, WatchedNode, type Connection } from './watched-node.ts'

const upgrade: SampleRequest = {
  method: 'GET',
  path: '/changes?since=0',
  headers: {
    connection: 'upgrade', upgrade: 'websocket', 'sec-websocket-version': '13', 'sec-websocket-key': `${'A'.repeat(22)}==`,
  },
}
const allRequests = [...requests, upgrade, { method: 'CONNECT', path: 'localhost' }]

const stages: Record<string, (connection: Connection, text: string, read: string) => unknown> = {
  'within the headers': ({ socket }, text) => socket.write(text.slice(0, 30)),
  'after the headers': async ({ socket }, text) => {
    socket.write(text.slice(0, text.indexOf('\r\n\r\n') + 4))
    await letNodeRead()
  },
  'before the last byte': async ({ socket }, text) => {
    socket.write(text.slice(0, -1))
    await letNodeRead()
  },
  'before the node has read the request': ({ socket }, text) => socket.write(text),
  'with pipelined requests': async ({ socket }, text) => {
    socket.write(text.repeat(3))
    await letNodeRead()
  },
  'within the response': async ({ socket }, text) => {
    socket.write(text)
    // A long poll sends nothing.
    await once(socket, 'readable', { signal: AbortSignal.timeout(100) }).catch(ignore)
  },
  'on a used connection': async ({ socket }, text, read) => {
    socket.write(read)
    await once(socket, 'data')
    socket.write(read + text)
  },
}

for (const [stage, headers] of Object.entries(delays)) {
  const line = Object.entries(headers).flat().join(': ')
  stages[stage] = async ({ socket }, text) => {
    socket.write(text.replace('\r\n', `\r\n${line}\r\n`))
    await letNodeRead()
  }
}

for (const protocol of ['HTTP', 'HTTPS'] as const) {
  t.test(`${protocol}: a client that leaves causes no internal error`, async (t) => {
    const node = await WatchedNode.start(t, protocol)
    const credentials = protocol === 'HTTP' ? { authorization: node.authorization } : {}
    const read = textOf({ method: 'GET', path: `${keysPath}/checked` }, credentials)
    for (const [stage, reach] of Object.entries(stages)) {
      for (const [ending, end] of Object.entries(endings)) {
        for (const request of allRequests) {
          const connection = await node.connect()
          await reach(connection, textOf(request, credentials), read)
          end(connection)
        }
        t.strictSame(await node.alarms(), [], `${ending} ${stage}`)
      }
    }
    t.equal(await node.stop(), 0, 'no upload is left')
  })
}
