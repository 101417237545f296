import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { get as getWithTls } from 'node:https'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { adapterOf } from '../../clients/contract/case.ts'
import { languages } from '../../clients/contract/languages.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { freePort } from '../support/free-port.ts'
import { buildNode, keysPath, TestNode } from '../support/node.ts'
import { runHaproxy, runNginx, type RunningProxy } from '../support/proxies.ts'
import { without } from '../support/requirements.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { haproxyExample, nginxExample } from './examples.ts'

/** Longer than the interval of the heartbeats, but shorter than that of the reports. */
const idleTimeout = '4s'

const [pem, ca] = [new PemFolder(t), authority()]
const { certificate, key } = leaf(ca)
const caFile = pem.write('ca.pem', ca.certificate)
const proxyPemFile = pem.write('proxy.pem', certificate + key)

interface Setup {
  name: string
  program: 'nginx' | 'haproxy'
  hasWebSockets: boolean
  start: (t: Test, nodeUrl: string) => Promise<RunningProxy>
}

const setups: Setup[] = [{
  name: 'nginx with its defaults',
  program: 'nginx',
  hasWebSockets: false,
  start: (t, nodeUrl) => runNginx(t, (port) => `
    server { listen 127.0.0.1:${port}; location / { proxy_pass ${nodeUrl}; proxy_read_timeout ${idleTimeout}; } }`),
}, {
  name: 'nginx as documented',
  program: 'nginx',
  hasWebSockets: true,
  async start (t, nodeUrl) {
    const { url, reload } = await runNginx(t, (port) => nginxExample(nodeUrl, port).replace('330s', idleTimeout))
    return { url: `${url}/config`, reload }
  },
}, {
  name: 'HAProxy without TLS',
  program: 'haproxy',
  hasWebSockets: true,
  start: (t, nodeUrl) => runHaproxy(t, (port) => haproxyExample(nodeUrl, port).replaceAll('330s', idleTimeout)),
}, {
  name: 'HAProxy as documented',
  program: 'haproxy',
  hasWebSockets: true,
  async start (t, nodeUrl) {
    const sections = (port: number): string => haproxyExample(nodeUrl, port, proxyPemFile).replaceAll('330s', idleTimeout)
    const { url, reload } = await runHaproxy(t, sections)
    return { url: url.replace('http:', 'https:'), reload }
  },
}]

async function startNodeAt (t: Test, port: number, dataDir: string): Promise<TestNode> {
  const app = await buildNode(t, { dataDir, streamHeartbeatSeconds: 1 })
  await app.listen({ host: '127.0.0.1', port })
  return new TestNode(app)
}

async function statusOfLongPoll (url: string): Promise<number | undefined> {
  const request = (url.startsWith('https:') ? getWithTls : get)(`${url}/changes?since=now&block=60`, { ca: ca.certificate, agent: false })
  const [response] = await once(request, 'response') as [IncomingMessage]
  return response.resume().statusCode
}

for (const { name, program, hasWebSockets, start } of setups) {
  const skip = without(program) || (languages.find(({ missing }) => missing !== false)?.missing ?? false)

  void t.test(`all libraries follow and report through ${name}`, { skip }, async (t) => {
    const [port, dataDir] = [await freePort(), join(tempDir(t), 'data')]
    let node = await startNodeAt(t, port, dataDir)
    await node.post('/tenants', { name: 'acme' })
    await node.post('/tenants/acme/collections', { name: 'settings' })
    t.notOk((await node.get('/cluster')).body.members[0].apiAddress, 'no library can learn a way around the proxy')
    const proxy = await start(t, node.url)
    const replicas = await Promise.all(languages.map((language) => (
      adapterOf(language).open(t, { urls: [proxy.url], tenant: 'acme', ca: caFile, consumer: { name: language.name } }))))
    const consumers = async (): Promise<{ revision: number }[]> => (await node.get('/tenants/acme/consumers')).body.consumers
    const metric = async (name: string): Promise<number> => (
      Number(new RegExp(`^changewell_feed_${name} (\\d+)$`, 'm').exec((await node.get('/metrics')).text)![1]))
    const written: string[] = []

    async function check (moment: string): Promise<void> {
      // A replica can get the first change with its catch-up, but the second one needs a stream.
      for (const key of [`${moment} 1`, `${moment} 2`]) {
        const { revision } = (await node.put(`${keysPath}/${encodeURIComponent(key)}`, { data: 1 })).body
        written.push(key)
        await waitFor(async () => {
          const confirmed = (await consumers()).filter((each) => each.revision >= revision)
          return confirmed.length === replicas.length
        }, `all confirmations ${moment}`, 60)
      }
      await waitFor(async () => await metric('streams') === replicas.length, 'one stream for each replica')
      t.equal(await metric('websockets'), hasWebSockets ? replicas.length : 0, `WebSockets ${moment}`)
    }

    await check('at the start')
    const streams = node.app.feed.listStreams()
    for (let count = 0; count < 2; count++) t.equal(await statusOfLongPoll(proxy.url), 504, 'the proxy ends a silent request')
    t.notOk(streams.some(({ hasEnded }) => hasEnded), 'the heartbeats keep the streams open')
    await check('after an idle time')

    proxy.reload()
    await waitFor(() => streams.every(({ hasEnded }) => hasEnded), 'the end of the old workers')
    await check('after a reload')

    await node.app.close()
    for (const replica of replicas) await waitFor(async () => (await replica.status()).state === 'stale', 'the outage')
    node = await startNodeAt(t, port, dataDir)
    await check('after a restart')

    for (const replica of replicas) {
      const keys = (await replica.steps()).flatMap(({ changes }) => changes.map(({ key }) => key))
      t.strictSame(keys.filter((key) => written.includes(key)), written)
      await replica.close()
    }
    await t.resolves(waitFor(async () => (await consumers()).length === 0, 'all goodbyes'))
  })
}
