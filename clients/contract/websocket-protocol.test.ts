import type { Socket } from 'node:net'
import { waitFor } from '../../test/support/wait-for.ts'
import { askUntilMoved } from './ask-until-moved.ts'
import { hasDataOf, startSharedNode, testClients } from './case.ts'
import { Reader } from './reader.ts'
import { acceptUpgrade, type SocketLink } from './socket-link.ts'

// These cases check the duties of a client in RFC 6455. The other side is the package `ws`.
delete process.env.CONTRACT_UPGRADES

const node = await startSharedNode()

async function closeCodeOf (link: SocketLink): Promise<number | null> {
  await waitFor(() => link.closeCode !== null, 'the end of the WebSocket')
  return link.closeCode
}

testClients('sends a Close frame when it closes', async (t, adapter) => {
  for (const options of [{}, { consumer: false as const }]) {
    const reader = await Reader.create(t, adapter, node)
    const { replica, proxy, tenant } = reader
    await replica.open({ urls: [proxy.url], tenant: tenant.name, ...options })
    await replica.reached(await tenant.put('key', 1))
    await replica.close()
    t.equal(await closeCodeOf(reader.link), 1000, JSON.stringify(options))
  }
})

testClients('sends a Close frame when it moves', async (t, adapter) => {
  const reader = await Reader.open(t, adapter, node)
  const { link } = reader
  const progress = { lastRevision: (await reader.replica.status()).revision, atEnd: true, move: 'all' }
  link.freeze()
  await askUntilMoved(() => link.client.send(`${JSON.stringify({ progress })}\n`), () => !link.isOpen)
  t.equal(await closeCodeOf(link), 1000)
  await reader.confirms('key', 1)
  t.equal(reader.proxy.catchUps, 1)
})

testClients('ends its connection although its Close frame gets no answer', async (t, adapter) => {
  const { link, replica } = await Reader.open(t, adapter, node)
  link.freeze()
  link.connection.removeAllListeners('data').on('data', () => {})
  await replica.close()
  await t.resolves(waitFor(() => link.connection.destroyed, 'the end of the connection'))
})

testClients('answers a Close frame with its code, and connects again', async (t, adapter) => {
  await Promise.all([1000, 1001, 1011, 4999, undefined].map(async (code) => {
    const reader = await Reader.open(t, adapter, node)
    const { link } = reader
    link.client.close(code, code === undefined ? undefined : 'adiós')
    t.equal(await closeCodeOf(link), code ?? 1000)
    await reader.confirms('key', 1)
  }))
})

const violations: Record<string, [hex: string, code: number]> = {
  'a reserved bit': ['c1 01 20', 1002],
  'an unknown data frame': ['83 01 20', 1002],
  'an unknown control frame': ['8b 00', 1002],
  'a mask': ['81 81 00000000 20', 1002],
  'a ping in fragments': ['09 00', 1002],
  'a long ping': [`89 7e 007e ${'20'.repeat(126)}`, 1002],
  'a continuation without a start': ['80 01 20', 1002],
  'a message within a message': ['01 01 20  81 01 20', 1002],
  'a negative length': ['81 7f 8000000000000001', 1002],
  'half of a close code': ['88 01 03', 1002],
  'a reserved close code': ['88 02 03ed', 1002],
  'a reason that is not UTF-8': ['88 03 03e8 ff', 1007],
  'text that is not UTF-8': ['81 03 eda080', 1007],
  'a message that ends within a character': ['81 02 e282', 1007],
  'an empty last fragment within a character': ['01 02 e282  80 00', 1007],
  'a binary message': ['82 01 20', 1003],
}

testClients('closes after an invalid frame, and loses no change', async (t, adapter, { name }) => {
  const readers: Reader[] = []
  for (const [violation, [hex, code]] of Object.entries(violations)) {
    const reader = await Reader.open(t, adapter, node)
    const { link } = reader
    link.freeze()
    link.connection.write(Buffer.from(hex.replaceAll(' ', ''), 'hex'))
    const sent = await closeCodeOf(link)
    // HttpClient chooses its own codes, and often ends the connection before it has sent its frame.
    if (name === 'Java') t.not(sent, 1000, violation)
    else t.equal(sent, code, violation)
    readers.push(reader)
  }
  await Promise.all(readers.map(async (reader) => {
    await reader.confirms('key', 1)
    await hasDataOf(t, reader.replica, node.url, reader.tenant.name)
  }))
})

const wrongHeaders: Record<string, [pattern: RegExp, replacement: string]> = {
  'a wrong proof': [/Accept: .*/, `Accept: ${'A'.repeat(27)}=`],
  'no proof': [/Sec-WebSocket-Accept/, 'Other'],
  'another protocol': [/^Upgrade: .*/, 'Upgrade: h2c'],
  'no upgrade of the connection': [/^Connection: .*/, 'Connection: keep-alive'],
  'an extension': [/^Upgrade: .*/, '$&\r\nSec-WebSocket-Extensions: permessage-deflate'],
  'a subprotocol': [/^Upgrade: .*/, '$&\r\nSec-WebSocket-Protocol: chat'],
}

testClients('follows a plain stream after an invalid handshake', async (t, adapter) => {
  const opened = { clusterId: node.app.database.clusterId, heartbeatSeconds: 3600 }
  for (const [fault, [pattern, replacement]] of Object.entries(wrongHeaders)) {
    const reader = await Reader.create(t, adapter, node)
    const reports: unknown[] = []
    let connection: Socket | undefined
    reader.onUpgrade = ({ request }) => {
      connection = request.socket
      const client = acceptUpgrade(request, [], (line) => line.replace(pattern, replacement))
      client?.on('message', (report) => reports.push(report)).send(`${JSON.stringify({ opened })}\n`)
    }
    await reader.start()
    await waitFor(() => connection!.destroyed, `the end of the connection with ${fault}`)
    t.strictSame([reports, reader.proxy.catchUps], [[], 1], fault)
  }
})
