import { X509Certificate } from 'node:crypto'
import pino from 'pino'
import { test, type Test } from 'tap'
import type { CertificateRequest } from '../../cli/certificates/issue.ts'
import { commonNameOf } from '../../plugins/tls/certificates.ts'
import { bearer, files } from '../auth/files.ts'
import { loadConfig } from '../../app/config-loader.ts'
import { type Config } from '../../app/config.ts'
import { buildServer } from '../../app/server.ts'
import { featuresOption } from '../support/features.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { tempDir } from '../support/temp-dir.ts'
import { ask, keyPair, portOf, type SecureAnswer } from './https.ts'

const servers = authority('Server CA')
const clients = authority('Client CA')

type Ask = (
  path: string, certificate: Partial<CertificateRequest> | null, headers?: Record<string, string>
) => Promise<SecureAnswer>

async function start (t: Test, config: object, clientAuth: 'optional' | 'required' = 'optional'): Promise<Ask> {
  const pem = new PemFolder(t)
  const secure = { ...pem.server(leaf(servers)), ...pem.clients([clients], clientAuth) }
  const { port } = await startNode(t, { ...secure, ...config })
  return (path, certificate, headers = {}) => ask(port, path, {
    ca: servers.certificate,
    headers,
    ...(certificate === null ? {} : keyPair(leaf(clients, { names: [], ...certificate }))),
  })
}

test('identifies callers by common name or first alternative name', async (t) => {
  const policy = { identities: { web: { read: ['*'] }, 'DNS:spare.example': { read: ['*'] }, ci: { metrics: true } } }
  const call = await start(t, files(t, { tokens: ['ci'], policy }).config)
  t.equal((await call('/changes', { commonName: 'web', names: ['other.example'] })).status, 200)
  t.equal((await call('/changes', { commonName: '', names: ['spare.example', 'web'] })).status, 200)
  matches(t, await call('/changes', { commonName: 'other' }), { status: 403, body: { code: 'FORBIDDEN', identity: 'other' } })
  matches(t, await call('/changes', { commonName: '' }), {
    status: 401,
    body: { detail: /^The client certificate \(.*\) does not identify a caller: .* Authentication required/ },
  }, 'a certificate without a name is rejected')
  t.equal((await call('/changes', null)).status, 401)
  t.equal((await call('/metrics', { commonName: 'web' }, bearer('ci'))).status, 200, 'the Authorization header takes precedence')
  t.equal((await call('/changes', { commonName: 'web' }, bearer('eve'))).status, 401, 'an invalid Authorization header is rejected')
})

test('treats separators in a certificate name as part of the name', async (t) => {
  const policy = { identities: { 'DNS:web': { read: ['*'] }, web: { read: ['*'] }, 'CN=web': { read: ['*'] } } }
  const call = await start(t, files(t, { policy }).config)
  for (const commonName of ['x, DNS:web', 'x\nCN=web', 'web\0', 'Web', 'web ']) {
    matches(t, await call('/changes', { commonName }), { status: 403, body: { code: 'FORBIDDEN' } }, JSON.stringify(commonName))
  }
  matches(t, await call('/changes', { commonName: '', names: ['x, DNS:web'] }), { status: 403, body: { code: 'FORBIDDEN' } })
})

test('returns 403 to callers without a certificate if only certificates are allowed', async (t) => {
  const call = await start(t, files(t, { policy: { identities: { web: { read: ['*'] } } } }).config)
  t.equal((await call('/changes', { commonName: 'web' })).status, 200)
  const response = await call('/changes', null, bearer('eve'))
  matches(t, response, { status: 403, body: { code: 'FORBIDDEN', identity: null, role: 'read' } })
  t.equal(response.headers['www-authenticate'], undefined)
  matches(t, await call('/changes', { commonName: '' }), { status: 403, body: { detail: /does not identify a caller: .* does not have the read role/ } })
})

test('adds the certificate subject to the request log', async (t) => {
  const lines: Record<string, unknown>[] = []
  const write = (line: string): void => { lines.push(JSON.parse(line) as Record<string, unknown>) }
  const pem = new PemFolder(t)
  const config: Config = {
    ...loadConfig({}), dataDir: tempDir(t), ...pem.server(leaf(servers)), ...pem.clients([clients], 'optional'),
  }
  const app = await buildServer(config, pino({ level: 'debug' }, { write }), featuresOption())
  t.teardown(() => app.close())
  await app.listen({ host: '127.0.0.1', port: 0 })
  const call = (options: object) => ask(portOf(app.server), '/missing', { ca: servers.certificate, ...options })
  t.equal((await call(keyPair(leaf(clients, { commonName: 'web' })))).status, 404)
  t.equal((await call({})).status, 404)
  const rejections = lines.filter(({ msg }) => msg === 'request rejected')
  t.strictSame(rejections.map(({ client }) => client), ['CN=web', undefined])
})

test('if there is no policy, callers with a certificate have full access', async (t) => {
  const call = await start(t, {}, 'required')
  t.equal((await call('/cluster/members', { commonName: 'any' })).status, 200)
})

test('reads the same common name as the legacy object of Node.js', async (t) => {
  for (const commonName of ['web', 'Grün Straße', 'a=b', 'a,CN=admin', 'a\nCN=admin', 'a + CN=admin', '#41', ' padded ', 'a\\b', '"a"']) {
    const certificate = new X509Certificate(leaf(authority(), { commonName }).certificate)
    t.strictSame([commonNameOf(certificate), certificate.toLegacyObject().subject.CN], [commonName, commonName])
  }
})
