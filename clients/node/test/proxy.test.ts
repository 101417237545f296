import t from 'tap'
import { basic } from '../../../test/auth/files.ts'
import { authority, leaf, PemFolder } from '../../../test/support/certificates.ts'
import { startNodeWithCollection } from '../../../test/support/node.ts'
import { forwardProxy } from '../../contract/forward-proxy.ts'
import { Client } from '../src/index.ts'
import { bodyOf, Http } from '../src/http.ts'

const ca = authority()
const plain = await startNodeWithCollection(t)
const secure = await startNodeWithCollection(t, new PemFolder(t).server(leaf(ca)))
const { url: withoutPassword, requests } = await forwardProxy(t, [plain.port, secure.port], basic('ann', 'p@ss').authorization)
const proxy = withoutPassword.replace('//', '//ann:p%40ss@')

t.test('sends the password of the proxy', async (t) => {
  for (const { url } of [plain, secure]) {
    t.equal((await new Client({ url, proxy, ca: ca.certificate, tenant: 'acme' }).put('settings', 'key', 1)).revision, 3)
  }
  t.strictSame(requests, [`POST ${plain.url}/changes`, `CONNECT 127.0.0.1:${secure.port}`])
})

t.test('checks a learnt address through a tunnel', async (t) => {
  const http = new Http({ url: plain.url, proxy })
  const send = (clusterId: string | null) => http.send({ ...http.nodes.current, clusterId }, '/livez')
  t.equal(await bodyOf(await send(plain.app.database.clusterId)), '{"status":"ok"}')
  t.equal(requests.at(-1), `CONNECT 127.0.0.1:${plain.port}`)
  await t.rejects(send('other'), { code: 'UNREACHABLE', message: /does not belong to cluster other/ })
})

t.test('explains why the proxy does not work', async (t) => {
  const send = (url: string, proxy: string) => {
    const http = new Http({ url, proxy, ca: ca.certificate })
    return http.send(http.nodes.current, '/livez')
  }
  await t.rejects(send(secure.url, withoutPassword), { code: 'UNREACHABLE', message: /status 407. Add the right user name/ })
  await t.rejects(send(plain.url, withoutPassword), { code: 'INVALID_RESPONSE', status: 407 })
  await t.rejects(send('https://config.test:1', proxy), { message: /status 403. .* allows CONNECT to this port/ })
  await t.rejects(send(`https://config.test:${secure.port}`, proxy), { message: /altnames/ }, 'checks the name of the node')
  for (const invalid of ['ann:secret@proxy:3128', 'https://proxy:3128', 'socks5://proxy']) {
    t.throws(() => send(plain.url, invalid), { name: 'TypeError', message: /^Invalid URL in the option "proxy": [^@]*$/ })
  }
  t.equal((await send(plain.url, '')).resume().statusCode, 200, 'an empty text means no proxy')
})
