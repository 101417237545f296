import { once } from 'node:events'
import { Agent } from 'node:https'
import { connect, type TLSSocket } from 'node:tls'
import pino from 'pino'
import { test, type Test } from 'tap'
import type { Issued } from '../../cli/certificates/issue.ts'
import { environmentOf } from './environment.ts'
import { loadConfig } from '../../app/config-loader.ts'
import { type Config } from '../../app/config.ts'
import { buildServer } from '../../app/server.ts'
import { featuresOption } from '../support/features.ts'
import { authority, days, joined, leaf, PemFolder } from '../support/certificates.ts'
import { containing } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { ask, connectionError, keyPair, portOf } from './https.ts'

const [old, next] = [authority('Old CA'), authority('Next CA')]
const trusted = { ca: joined([old, next]) }

/** Returns the name of the CA that signed the current certificate of the node. */
async function currentIssuer (t: Test, port: number): Promise<string> {
  const socket: TLSSocket = connect({ host: '127.0.0.1', port, ...trusted })
  t.teardown(() => { socket.destroy() })
  await once(socket, 'secureConnect')
  const { issuer } = socket.getPeerCertificate()
  socket.destroy()
  return String(issuer.CN)
}

async function metric (port: number, name: string): Promise<number> {
  const { body } = await ask(port, '/metrics', trusted)
  return Number((body as string).split('\n').find((line) => line.startsWith(`${name} `))?.split(' ').at(-1))
}

test('replaces certificates without failed requests or closed connections', async (t) => {
  const pem = new PemFolder(t)
  const { port, app } = await startNode(t, pem.server(leaf(old)))
  const agent = new Agent({ keepAlive: true, ...trusted })
  t.teardown(() => agent.destroy())
  const stream = connect({ host: '127.0.0.1', port, ...trusted })
  t.teardown(() => { stream.destroy() })
  let streamed = ''
  stream.on('data', (bytes: Buffer) => { streamed += bytes.toString() })
  stream.write('GET /changes HTTP/1.1\r\nhost: a\r\naccept: application/x-ndjson\r\n\r\n')
  await waitFor(() => streamed.includes('\r\n\r\n'), 'the stream to start')

  const stop = new AbortController()
  const statuses = new Map<number, number>()
  const sockets = new Set<unknown>()
  agent.on('free', (socket) => sockets.add(socket))
  const load = Array.from({ length: 6 }, async (_, reader) => {
    // Half of the readers use a new connection for each request.
    const options = reader < 3 ? { ...trusted, agent } : trusted
    while (!stop.signal.aborted) {
      const { status } = reader % 3 === 0
        ? await ask(port, '/changes', { ...options, method: 'POST', body: { data: reader } })
        : await ask(port, '/changes', options)
      statuses.set(status, (statuses.get(status) ?? 0) + 1)
    }
  })
  for (const [round, above] of [next, old, next, old, next].entries()) {
    const responses = [...statuses.values()].reduce((sum, count) => sum + count, 0)
    pem.server(leaf(above))
    await app.tls.reload()
    t.equal(await currentIssuer(t, port), above === next ? 'Next CA' : 'Old CA', `round ${round}`)
    await waitFor(() => [...statuses.values()].reduce((sum, count) => sum + count, 0) > responses + 20, 'more responses')
  }
  stop.abort()
  await Promise.all(load)
  t.strictSame([...statuses.keys()].sort(), [200, 201])
  t.equal(sockets.size, 3, 'keep-alive connections stay open')
  const { body: { revision } } = await ask(port, '/changes', { ...trusted, method: 'POST', body: { data: 'last' } })
  await waitFor(() => streamed.includes(`"revision":${revision},`), 'the change on the stream')
  t.equal(await metric(port, 'changewell_tls_reloads_total{use="clients",result="loaded"}'), 5)
})

test('keeps the previous certificate when the new one is invalid', async (t) => {
  const pem = new PemFolder(t)
  const lines: { level: number, msg: string, faults: string[] }[] = []
  const write = (line: string): void => { lines.push(JSON.parse(line)) }
  const logger = pino({ level: 'info' }, { write })
  const config: Config = { ...loadConfig({}), dataDir: tempDir(t), ...pem.server(leaf(old)) }
  const app = await buildServer(config, logger, featuresOption())
  t.teardown(() => app.close())
  await app.listen({ host: '127.0.0.1', port: 0 })
  const port = portOf(app.server)
  const valid = leaf(next)
  const invalid: Record<string, Issued> = {
    'contains no certificate': { ...valid, certificate: 'nothing' },
    'does not match': { ...valid, key: leaf(next).key },
    expired: leaf(next, { notBefore: days(-9), notAfter: days(-1) }),
    serverAuth: leaf(next, { usages: ['clientAuth'] }),
    'clients would reject': authority('Own', { names: ['localhost', '127.0.0.1'] }, next),
  }
  let refused = 0
  for (const [words, certificate] of Object.entries(invalid)) {
    pem.server(certificate)
    await app.tls.reload()
    refused++
    t.equal(await currentIssuer(t, port), 'Old CA', words)
    const line = lines.filter(({ level }) => level === 50).at(-1)
    t.equal(line?.msg, 'failed to reload certificates for clients, keeping the previous ones')
    t.match(line?.faults.join(), containing(words))
    t.ok(await metric(port, 'changewell_tls_reloads_total{use="clients",result="refused"}') >= refused)
  }
  pem.server(valid)
  await app.tls.reload()
  t.equal(await currentIssuer(t, port), 'Next CA')
})

test('reloads changed certificates by polling and on SIGHUP', async (t) => {
  const pem = new PemFolder(t)
  const node = await startNodeProcess(t, environmentOf(pem.server(leaf(old))))
  const port = Number(new URL(node.url).port)
  t.equal(await currentIssuer(t, port), 'Old CA')
  pem.server(leaf(next))
  await waitFor(async () => await currentIssuer(t, port) === 'Next CA', 'the new certificate', 120)
  pem.server(leaf(old))
  node.child.kill('SIGHUP')
  await waitFor(async () => await currentIssuer(t, port) === 'Old CA', 'the old certificate', 120)
  // Polling skips files that have not changed since the last attempt. SIGHUP reloads all files.
  const refused = 'changewell_tls_reloads_total{use="clients",result="refused"}'
  pem.write('server.key', 'no key')
  await waitFor(async () => await metric(port, refused) === 1, 'the failed reload', 120)
  node.child.kill('SIGHUP')
  await waitFor(async () => await metric(port, refused) === 2, 'the second failed reload', 120)
  t.equal((await ask(port, '/livez', trusted)).status, 200)
})

test('rejects a reload if clients and peers would then share a CA', async (t) => {
  const pem = new PemFolder(t)
  const [forClients, forNodes] = [authority('For clients'), authority('For nodes')]
  const { app } = await startNode(t, {
    ...pem.server(leaf(old)), ...pem.clients([forClients], 'required'), ...pem.peers(leaf(forNodes), [forNodes]),
  })
  const [clients, peers] = app.tls.credentials
  pem.clients([forClients, forNodes], 'required')
  await app.tls.reload()
  t.equal(clients!.counts.refused, 1)
  pem.clients([forClients], 'required')
  pem.peers(leaf(forNodes), [forNodes, forClients])
  await app.tls.reload()
  t.equal(peers!.counts.refused, 1)
  t.equal(peers!.bundle.authorities.length, 1)
})

test('accepts concatenated CAs, and rejects truncated or mislabeled certificates', async (t) => {
  const pem = new PemFolder(t)
  const [one, other] = [authority('One'), authority('Other')]
  const { port, app } = await startNode(t, { ...pem.server(leaf(old)), ...pem.clients([one], 'required') })
  const [clients] = app.tls.credentials
  pem.write('client-ca.pem', one.certificate.trimEnd() + other.certificate)
  await app.tls.reload()
  for (const own of [one, other]) t.equal(await connectionError(t, port, { ...trusted, ...keyPair(leaf(own)) }), null)
  const renamed = other.certificate.replaceAll(' CERTIFICATE', ' TRUSTED CERTIFICATE')
  for (const [at, invalid] of [other.certificate.slice(0, 200), renamed].entries()) {
    pem.write('client-ca.pem', one.certificate + invalid)
    await app.tls.reload()
    t.equal(clients!.counts.refused, at + 1)
  }
  t.equal(clients!.bundle.authorities.length, 2, 'keeps the previous CAs')
})

test('rejects new connections with certificates from a removed CA', async (t) => {
  const pem = new PemFolder(t)
  const [one, other] = [authority('One'), authority('Other')]
  const { port, app } = await startNode(t, { ...pem.server(leaf(old)), ...pem.clients([one], 'required') })
  const agent = new Agent({ keepAlive: true, maxSockets: 1, ...trusted, ...keyPair(leaf(one)) })
  t.teardown(() => agent.destroy())
  t.equal((await ask(port, '/livez', { ...trusted, agent })).status, 200)
  pem.clients([one, other], 'required')
  await app.tls.reload()
  t.equal(await connectionError(t, port, { ...trusted, ...keyPair(leaf(one)) }), null)
  t.equal(await connectionError(t, port, { ...trusted, ...keyPair(leaf(other)) }), null)
  pem.clients([other], 'required')
  await app.tls.reload()
  t.ok(await connectionError(t, port, { ...trusted, ...keyPair(leaf(one)) }))
  t.equal(await connectionError(t, port, { ...trusted, ...keyPair(leaf(other)) }), null)
  t.equal((await ask(port, '/livez', { ...trusted, agent })).status, 200, 'an existing connection stays open')
})

test('rejects a resumed TLS session after the CA of the client was removed', async (t) => {
  const pem = new PemFolder(t)
  const [one, other] = [authority('One'), authority('Other')]
  const { port, app } = await startNode(t, { ...pem.server(leaf(old)), ...pem.clients([one], 'required') })
  const options = { host: '127.0.0.1', port, ...trusted, ...keyPair(leaf(one)) }
  const first = connect(options)
  t.teardown(() => { first.destroy() })
  const [session] = await once(first, 'session') as [Buffer]
  const resumed = connect({ ...options, session })
  t.teardown(() => { resumed.destroy() })
  await once(resumed, 'secureConnect')
  t.ok(resumed.isSessionReused(), 'resumes the session')
  pem.clients([other], 'required')
  await app.tls.reload()
  t.ok(await connectionError(t, port, { ...trusted, ...keyPair(leaf(one)), session }))
})

test('reports the days until expiry as a metric and logs warnings', async (t) => {
  const pem = new PemFolder(t)
  const lines: string[] = []
  const logger = pino({ level: 'warn' }, { write: (line: string) => { lines.push(line) } })
  const between = authority('Between', { notBefore: days(-100), notAfter: days(5.5) }, old)
  const own = leaf(between, { commonName: 'web', notBefore: days(-100), notAfter: days(10.5) })
  const config = {
    ...pem.server({ ...own, certificate: own.certificate + between.certificate }),
    ...pem.clients([authority('One'), authority('One', { notAfter: days(200.5) })], 'optional'),
  }
  const { app } = await startNode(t, config, logger)
  const { payload } = await app.inject('/metrics')
  t.match(payload, /changewell_tls_expiry_days\{use="clients",kind="certificate",subject="CN=web"\} 10\.[45]/)
  t.match(payload, /changewell_tls_expiry_days\{use="clients",kind="intermediate",subject="CN=Between"\} 5\.[45]/)
  t.match(payload, /changewell_tls_expiry_days\{use="clients",kind="authority",subject="CN=One"\} 200\.[45]/)
  t.equal(lines.filter((line) => /expires soon/.test(line)).length, 2)
  t.match(lines.join(''), /"kind":"certificate","subject":"CN=web","days":[\d.]+,"expires":"20\S+","msg":"certificate expires soon"/)
  t.match(lines.join(''), /"kind":"intermediate","subject":"CN=Between","days":[\d.]+,"expires":"20\S+","msg":"certificate expires soon"/)
})
