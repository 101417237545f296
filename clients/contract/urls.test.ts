import { writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import t from 'tap'
import { basic, bearer, files } from '../../test/auth/files.ts'
import { authority, leaf, PemFolder } from '../../test/support/certificates.ts'
import { startNode, startNodeWithCollection } from '../../test/support/node.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { Adapter } from './adapter.ts'
import { testClients } from './case.ts'
import { FaultProxy } from './fault-proxy.ts'
import { hostsFile } from './hosts.ts'
import { languages } from './languages.ts'
import { relay } from './relay.ts'

const loopback6 = Object.entries(networkInterfaces()).find(([, all]) => all?.some(({ address }) => address === '::1'))?.[0]

/** `PORT` is the port of a server on 127.0.0.1, and `PORT6` that of a server on ::1. */
const accepted: Array<{ url: string, prefix?: string, user?: [string, string] }> = [
  { url: 'http://127.0.0.1:PORT' },
  { url: 'http://127.0.0.1:PORT/' },
  { url: 'http://127.0.0.1:PORT//' },
  { url: 'http://127.1:PORT' },
  { url: 'http://localhost:PORT' },
  { url: 'HTTP://LocalHost:PORT' },
  { url: ' http://localhost:PORT\n' },
  { url: 'http:localhost:PORT' },
  { url: 'http://cw-1.test:PORT' },
  { url: 'http://cw-1.test.:PORT' },
  { url: 'http://stack_cw:PORT' },
  { url: 'http://Stack_CW.cw.test:PORT' },
  { url: 'http://cw.1st:PORT' },
  { url: 'http://bücher.test:PORT' },
  { url: 'http://[::1]:PORT6' },
  { url: 'http://[0:0:0:0:0:0:0:1]:PORT6/' },
  { url: 'http://[::1%0]:PORT6' },
  { url: 'http://localhost:PORT/Config/v1', prefix: '/Config/v1' },
  { url: 'http://stack_cw:PORT/config/', prefix: '/config' },
  { url: 'http://localhost:PORT/a/./b/../c', prefix: '/a/c' },
  { url: 'http://localhost:PORT/a b/ü/c%2Fd', prefix: '/a%20b/%C3%BC/c%2Fd' },
  { url: 'http://localhost:PORT/?a=b#/overview' },
  { url: 'http://Ann:Secret@localhost:PORT', user: ['Ann', 'Secret'] },
  { url: 'http://ann:secret@stack_cw:PORT/config', prefix: '/config', user: ['ann', 'secret'] },
  { url: 'http://ann:secret@[::1]:PORT6', user: ['ann', 'secret'] },
  { url: 'http://a%40b:%2F%23%C3%BC+@localhost:PORT', user: ['a@b', '/#ü+'] },
  { url: 'http://ann:p@ss:w ü100%@localhost:PORT', user: ['ann', 'p@ss:w ü100%'] },
  { url: 'http://ann@localhost:PORT', user: ['ann', ''] },
  { url: 'http://@localhost:PORT' },
]

const rejected = [
  '', 'localhost', 'localhost:9000', '127.0.0.1:9000', '//localhost', 'ftp://localhost', 'http://', 'http://:9000', 'http://a b',
  'http://localhost:port', 'http://::1:9000', 'http://[::1', 'http://[localhost]', 'http://ann:secret@', 'ann:secret@localhost',
]

const certified = ['cw-1.test', 'stack_cw', 'Stack_CW.cw.test']
const uncertified = ['other.test', 'other_cw', 'a.stack_cw.cw.test']
const names = ['localhost', 'cw-1.test.', 'cw.1st', 'xn--bcher-kva.test', ...certified, ...uncertified]
const hosts = hostsFile(t, names.map((name) => name.toLowerCase()))

testClients('accepts and rejects the same URLs', async (t, _adapter, language) => {
  const adapter = Adapter.start(t, language, { hosts })
  const node = await startNodeWithCollection(t, { allowedHosts: '*' })
  for (const { url, prefix = '', user } of accepted) {
    const skip = url.includes('PORT6') && loopback6 === undefined && 'this machine has no IPv6'
    await t.test(JSON.stringify(url), { skip }, async (t) => {
      const proxy = await FaultProxy.open(t, node.url)
      proxy.fault = (exchange) => {
        exchange.request.url = exchange.request.url!.slice(prefix.length)
        proxy.forward(exchange)
      }
      let port = Number(new URL(proxy.url).port)
      if (url.includes('PORT6')) port = (await relay(t, port, '::1')).port
      await adapter.open(t, { urls: [url.replace(/PORT6?/, String(port))], tenant: 'acme', timeoutMs: 30_000 })
      t.equal(proxy.requests[0]!.url, `${prefix}/tenants/acme`)
      t.equal(proxy.requests[0]!.authorization, user && basic(...user).authorization)
    })
  }
  for (const url of rejected) {
    const message = `: Invalid URL: ${url.replace(/.*@/, '')}. Example: https://`
    await t.rejects(adapter.open(t, { urls: [url], tenant: 'acme', timeoutMs: 1000 }), { message }, JSON.stringify(url))
  }
})

testClients('checks the certificate of a host, also if its name has an underscore', async (t, _adapter, language) => {
  const adapter = Adapter.start(t, language, { hosts })
  const [pem, ca] = [new PemFolder(t), authority()]
  const node = await startNodeWithCollection(t, pem.server(leaf(ca, { names: ['cw-1.test', 'stack_cw', '*.cw.test', '127.0.0.1'] })))
  const open = (host: string, caPath: string, timeoutMs: number) => (
    adapter.open(t, { urls: [`https://${host}:${node.port}`], tenant: 'acme', ca: caPath, timeoutMs }))
  const [trusted, other] = [pem.write('ca.pem', ca.certificate), pem.write('other.pem', authority('Other CA').certificate)]
  // In OpenSSL, which Python uses, a wildcard does not match an underscore.
  const valid = certified.filter((host) => language.name !== 'Python' || host !== 'Stack_CW.cw.test')
  for (const host of valid) await t.resolves(open(host, trusted, 30_000), host)
  const message = /altnames|No subject alternative|not valid for|is valid for .*, not /
  await Promise.all([
    ...uncertified.map((host) => t.rejects(open(host, trusted, 5000), { message }, host)),
    t.rejects(open('stack_cw', other, 5000), { message: /\bca\b/ }, 'another CA'),
  ])
})

testClients('sends a client certificate, and reads its files again for a new connection', async (t, adapter) => {
  const [pem, ca] = [new PemFolder(t), authority()]
  const node = await startNode(t, { ...files(t, { tokens: ['ann'] }).config, ...pem.server(leaf(ca)), ...pem.clients([ca], 'required') })
  await node.post('/tenants', { name: 'acme' }, bearer('ann'))
  const counter = await relay(t, node.port)
  const [foreign, own] = [leaf(authority('Other CA')), leaf(ca)]
  const paths = { ca: pem.write('ca.pem', ca.certificate), cert: pem.write('own.pem', foreign.certificate), key: pem.write('own.key', foreign.key) }
  const opening = adapter.open(t, { urls: [`https://127.0.0.1:${counter.port}`], tenant: 'acme', ...paths })
  await waitFor(() => counter.connections >= 2, 'a refused connection', 60)
  writeFileSync(paths.cert, own.certificate)
  writeFileSync(paths.key, own.key)
  t.equal((await (await opening).status()).state, 'current')
}, languages.filter(({ onlyReads }) => onlyReads))
