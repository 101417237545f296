import { authority, leaf, PemFolder } from '../../test/support/certificates.ts'
import { startNodeWithCollection } from '../../test/support/node.ts'
import { Adapter } from './adapter.ts'
import { testWriters } from './case.ts'
import { forwardProxy } from './forward-proxy.ts'
import { hostsFile } from './hosts.ts'

testWriters('reads and writes through a proxy, with and without TLS', async (t, _adapter, language) => {
  const [pem, ca] = [new PemFolder(t), authority()]
  const plain = await startNodeWithCollection(t, { allowedHosts: 'config.test' })
  const secure = await startNodeWithCollection(t, pem.server(leaf(ca, { names: ['config.test'] })))
  const proxy = await forwardProxy(t, [plain.port, secure.port])
  // Only the proxy knows the name of the nodes.
  const adapter = Adapter.start(t, language, { proxy: proxy.url, hosts: hostsFile(t, []) })
  for (const { url } of [plain, secure]) {
    const urls = [url.replace('127.0.0.1', 'config.test')]
    const replica = await adapter.open(t, { urls, tenant: 'acme', ca: pem.write('ca.pem', ca.certificate) })
    await replica.reached((await replica.call('put', { collection: 'settings', key: 'a', text: '1' })).revision)
    t.strictSame(await replica.call('get', { collection: 'settings', key: 'a' }), { value: 1 })
  }
  t.ok(proxy.requests.includes(`POST http://config.test:${plain.port}/changes`))
  t.ok(proxy.requests.includes(`CONNECT config.test:${secure.port}`))
})
