import { once } from 'node:events'
import { connect as connectPlain } from 'node:net'
import { connect } from 'node:tls'
import pino from 'pino'
import { test } from 'tap'
import { loadConfig } from '../../app/config-loader.ts'
import { buildServer } from '../../app/server.ts'
import { featuresOption } from '../support/features.ts'
import { authority, days, leaf, PemFolder } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'
import { ask, connectionError, keyPair, portOf } from './https.ts'

const clientCa = authority('Client CA')

test('accepts HTTPS with TLS 1.2 and 1.3 only', async (t) => {
  const ca = authority()
  const { port } = await startNode(t, new PemFolder(t).server(leaf(ca)))
  const trusted = { ca: ca.certificate }
  matches(t, await ask(port, '/livez', trusted), { status: 200, body: { status: 'ok' } })
  matches(t, await ask(port, '/changes', { ...trusted, method: 'POST', body: { data: 1 } }), { status: 201, body: { revision: 1 } })
  t.equal(await connectionError(t, port, { ...trusted, maxVersion: 'TLSv1.2' }), null)
  t.equal(await connectionError(t, port, { ...trusted, minVersion: 'TLSv1.3' }), null)
  const old = { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT@SECLEVEL=0' } as const
  t.match(await connectionError(t, port, { ...trusted, ...old }), /protocol version/)
  t.match(await connectionError(t, port, { ...trusted, maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA' }), /handshake failure/, 'CBC ciphers are rejected')
})

test('lets clients detect an unknown CA and a wrong host name', async (t) => {
  const ca = authority()
  const { port } = await startNode(t, new PemFolder(t).server(leaf(ca, { names: ['node.example'] })))
  t.equal(await connectionError(t, port, { ca: authority('Test CA').certificate }), 'UNABLE_TO_VERIFY_LEAF_SIGNATURE')
  t.equal(await connectionError(t, port, { ca: ca.certificate }), 'ERR_TLS_CERT_ALTNAME_INVALID')
  t.equal(await connectionError(t, port, { ca: ca.certificate, servername: 'node.example' }), null)
})

test('sends intermediate certificates to clients', async (t) => {
  const root = authority('Root')
  const between = authority('Between', {}, root)
  const own = leaf(between)
  const chain = { ...own, certificate: own.certificate + between.certificate }
  const { port } = await startNode(t, new PemFolder(t).server(chain))
  t.equal(await connectionError(t, port, { ca: root.certificate }), null)
})

test('rejects and counts connections without TLS on the HTTPS port', async (t) => {
  const ca = authority()
  const lines: { level: number, msg: string, address?: string, reason?: string }[] = []
  const logger = pino({ level: 'debug' }, { write: (line: string) => { lines.push(JSON.parse(line)) } })
  const pem = new PemFolder(t)
  const secure = { ...pem.server(leaf(ca)), ...pem.clients([clientCa], 'required') }
  const config = { ...loadConfig({}), dataDir: tempDir(t), logSegmentBytes: 256 * 1024, ...secure }
  const app = await buildServer(config, logger, featuresOption())
  t.teardown(() => app.close())
  await app.listen({ host: '127.0.0.1', port: 0 })
  const port = portOf(app.server)
  const trusted = { ca: ca.certificate, ...keyPair(leaf(clientCa)) }
  const open = connect({ host: '127.0.0.1', port, ...trusted })
  t.teardown(() => { open.destroy() })
  await once(open, 'secureConnect')
  const garbage = [
    'GET /livez HTTP/1.1\r\nhost: a\r\n\r\n', Buffer.alloc(70_000, 0xff), '\n'.repeat(99), Buffer.alloc(9),
    // A record above the maximum length, and a handshake record with an invalid body.
    Buffer.from('160301ffff01', 'hex'), Buffer.concat([Buffer.from('1603010100', 'hex'), Buffer.alloc(256, 0xee)]),
  ]
  for (const [at, bytes] of garbage.entries()) {
    const received = await sendBytes(port, bytes)
    // The node sends at most a TLS alert of seven bytes (RFC 8446, section 6).
    t.ok(received.length <= 7 && (received.length === 0 || received[0] === 21), `${at}: ${received.toString('hex')}`)
    t.equal((await ask(port, '/livez', trusted)).status, 200)
  }
  const failed = async (): Promise<number> => {
    const { body } = await ask(port, '/metrics', trusted)
    return Number(/changewell_tls_handshakes_failed_total\{use="clients"\} (\d+)/.exec(body as string)?.[1])
  }
  await waitFor(async () => await failed() === garbage.length, 'the number of failed handshakes')
  const failures = () => lines.filter(({ msg }) => msg === 'TLS handshake with client failed')
  matches(t, failures(), garbage.map(() => ({ level: 20, address: '127.0.0.1' })))
  t.equal(failures()[0]!.reason, 'ERR_SSL_HTTP_REQUEST')
  t.ok(await connectionError(t, port, { ca: ca.certificate, ...keyPair(leaf(ca)) }))
  await waitFor(() => failures().length > garbage.length, 'the log line about the certificate')
  matches(t, failures().at(-1), { address: '127.0.0.1', reason: /^invalid certificate \([A-Z_]+\)$/ })
  t.strictSame(lines.filter(({ level }) => level >= 40), [], 'logs no warnings')
  open.write('GET /livez HTTP/1.1\r\nhost: a\r\n\r\n')
  t.match(String((await once(open, 'data'))[0]), /^HTTP\/1\.1 200 /, 'the existing connection still works')
})

/** Sends bytes without TLS and returns the response. */
async function sendBytes (port: number, bytes: string | Buffer): Promise<Buffer> {
  const socket = connectPlain(port, '127.0.0.1')
  const received: Buffer[] = []
  socket.on('data', (chunk: Buffer) => { received.push(chunk) })
  // If the node closes the connection while data is in transit, the socket reports a connection reset.
  socket.on('error', () => {})
  // Ends the connection, which the node would otherwise keep open until the handshake timeout.
  socket.end(bytes)
  await new Promise((resolve) => { socket.once('close', resolve) })
  return Buffer.concat(received)
}

const invalidCertificates = {
  'from another CA': leaf(authority('Client CA')),
  'from the server CA': null,
  expired: leaf(clientCa, { notBefore: days(-9), notAfter: days(-2) }),
  'not yet valid': leaf(clientCa, { notBefore: days(2) }),
  'for servers only': leaf(clientCa, { usages: ['serverAuth'] }),
  'self-signed': leaf(null),
}

test('rejects connections without a valid certificate if one is required', async (t) => {
  const ca = authority('Server CA')
  const pem = new PemFolder(t)
  const { port, app } = await startNode(t, { ...pem.server(leaf(ca)), ...pem.clients([clientCa], 'required') })
  const trusted = { ca: ca.certificate }
  t.equal(await connectionError(t, port, { ...trusted, ...keyPair(leaf(clientCa, { usages: ['clientAuth'] })) }), null)
  t.match(await connectionError(t, port, trusted), /CERTIFICATE_REQUIRED/)
  for (const [what, certificate] of Object.entries(invalidCertificates)) {
    t.ok(await connectionError(t, port, { ...trusted, ...keyPair(certificate ?? leaf(ca)) }), `rejects a certificate that is ${what}`)
  }
  const { body } = await ask(port, '/metrics', { ...trusted, ...keyPair(leaf(clientCa)) })
  t.match(body, new RegExp(`changewell_tls_handshakes_failed_total\\{use="clients"\\} ${Object.keys(invalidCertificates).length + 1}\\n`))
  t.equal((await app.inject('/livez')).statusCode, 200)
})

test('returns an error for an invalid certificate even if certificates are optional', async (t) => {
  const ca = authority('Server CA')
  const pem = new PemFolder(t)
  const { port } = await startNode(t, { ...pem.server(leaf(ca)), ...pem.clients([clientCa], 'optional') })
  const trusted = { ca: ca.certificate }
  t.equal((await ask(port, '/changes', trusted)).status, 200)
  t.equal((await ask(port, '/changes', { ...trusted, ...keyPair(leaf(clientCa)) })).status, 200)
  for (const [what, certificate] of Object.entries(invalidCertificates)) {
    const response = await ask(port, '/changes', { ...trusted, ...keyPair(certificate ?? leaf(ca)) })
    matches(t, response, { status: 403, body: { code: 'CERTIFICATE_REFUSED', detail: /CHANGEWELL_CLIENT_CA/ } }, what)
  }
  const { body } = await ask(port, '/changes', { ...trusted, ...keyPair(invalidCertificates.expired) })
  matches(t, body, { reason: 'CERT_HAS_EXPIRED' })
})
