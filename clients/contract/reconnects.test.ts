import { once } from 'node:events'
import { createServer as createPlainServer, type AddressInfo } from 'node:net'
import { createServer, type TLSSocket } from 'node:tls'
import type { Test } from 'tap'
import { authority, leaf, PemFolder } from '../../test/support/certificates.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { keyPair } from '../../test/tls/https.ts'
import { startSharedNode, testClients, testWriters } from './case.ts'
import { FaultProxy } from './fault-proxy.ts'
import { join } from './relay.ts'
import { Tenant } from './tenant.ts'

const node = await startSharedNode()
const ca = authority()

/** Opens a proxy that ends TLS. It lists the method of each request, and the mark of its connection. */
async function openProxy (t: Test, target = node.url) {
  const sockets = new Set<TLSSocket>()
  const marked = new Map<TLSSocket, string>()
  const requests: string[] = []
  const server = createServer({
    ...keyPair(leaf(ca)),
    ALPNCallback (this: TLSSocket, { protocols }) {
      if (protocols.includes('changewell-start')) marked.set(this, 'starts')
      if (protocols.includes('changewell-reconnect')) marked.set(this, 'waits')
      return 'http/1.1'
    },
  }, (socket) => {
    sockets.add(socket)
    join(socket, Number(new URL(target).port))
    socket.on('data', (data) => {
      const [, method, path] = /^([A-Z]+) (\S+) HTTP/.exec(String(data)) ?? []
      const kind = method === 'GET' ? 'read' : path?.endsWith('/consumers') ? 'report' : 'write'
      if (method !== undefined) requests.push(`${kind} ${marked.get(socket) ?? 'first'}`)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const disconnect = (): void => {
    for (const socket of sockets) socket.destroy()
    requests.length = 0
  }
  t.teardown(() => {
    server.close()
    disconnect()
  })
  const urls = [`https://127.0.0.1:${(server.address() as AddressInfo).port}`]
  const options = { urls, ca: new PemFolder(t).write('ca.pem', ca.certificate) }
  return { server, options, disconnect, kinds: () => [...new Set(requests)].sort() }
}

testClients('lets other callers go first, and starting replicas too when it reconnects', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await openProxy(t, (await FaultProxy.open(t, node.url, 'drop')).url)
  const replica = await adapter.open(t, { ...proxy.options, tenant: tenant.name })
  await replica.reached(await tenant.put('key', 1))
  await waitFor(() => proxy.kinds().some((kind) => kind.startsWith('report')), 'a report')
  t.strictSame(proxy.kinds(), ['read starts', 'report starts'])
  proxy.disconnect()
  await replica.reached(await tenant.put('key', 2))
  await replica.reached(await tenant.put('key', 3))
  // A report can have opened the present connection before the replica has noticed the loss.
  proxy.disconnect()
  await replica.reached(await tenant.put('key', 4))
  await waitFor(() => proxy.kinds().length >= 2, 'a stream and a report')
  t.strictSame(proxy.kinds(), ['read waits', 'report waits'])
})

testClients('does not wait for returning replicas before its first copy', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await openProxy(t)
  let attempts = 0
  proxy.server.on('connection', (socket) => { if (++attempts <= 3) socket.destroy() })
  await adapter.open(t, { ...proxy.options, tenant: tenant.name, consumer: false })
  t.strictSame(proxy.kinds(), ['read starts'])
})

testClients('waits for a slow handshake if it has only one URL', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await openProxy(t)
  let attempts = 0
  // The delay exceeds the timeouts for connecting and for a response.
  const slow = createPlainServer((socket) => {
    attempts++
    socket.on('error', () => {})
    setTimeout(() => proxy.server.emit('connection', socket), 21_000).unref()
  })
  await once(slow.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => { slow.close() })
  const urls = [`https://127.0.0.1:${(slow.address() as AddressInfo).port}`]
  await adapter.open(t, { ...proxy.options, urls, tenant: tenant.name, consumer: false })
  t.equal(attempts, 1)
})

testWriters('does not let a write wait for other replicas', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await openProxy(t)
  const replica = await adapter.open(t, { ...proxy.options, tenant: tenant.name, consumer: false })
  await replica.reached(await tenant.put('key', 1))
  proxy.disconnect()
  await replica.reached(await tenant.put('key', 2))
  // The stream now occupies the only connection.
  await replica.reached(await tenant.put('key', 3))
  await replica.call('put', { collection: 'settings', key: 'key', text: '4' })
  t.strictSame(proxy.kinds(), ['read waits', 'write first'])
})

testClients('checks the name in the certificate when it reconnects', async (t, adapter) => {
  const tenant = await Tenant.create(node)
  const proxy = await openProxy(t)
  const replica = await adapter.open(t, { ...proxy.options, tenant: tenant.name, consumer: false })
  await replica.reached(await tenant.put('key', 1))
  proxy.server.setSecureContext(keyPair(leaf(ca, { names: ['other.test'] })))
  proxy.disconnect()
  await waitFor(async () => /certificate|alternative names/i.test((await replica.status()).problem?.message ?? ''), 'the problem')
  t.strictSame(proxy.kinds(), [])
})
