import { execFileSync, spawnSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Issued } from '../../cli/certificates/issue.ts'
import { commonNameOf } from '../../plugins/tls/certificates.ts'
import { joined, PemFolder } from '../support/certificates.ts'
import { buildNode } from '../support/node.ts'

const pem = new PemFolder(t)

function issue (curve: string, subject: string, issuer?: Issued): Issued {
  const keyPath = join(pem.directory, 'new.key')
  const role = issuer === undefined
    ? ['-addext', 'basicConstraints=critical,CA:true']
    : ['-CA', pem.write('ca.pem', issuer.certificate), '-CAkey', pem.write('ca.key', issuer.key)]
  const certificate = execFileSync('openssl', [
    'req', '-x509', '-config', '/dev/null', '-newkey', 'ec', '-pkeyopt', `ec_paramgen_curve:${curve}`, '-nodes',
    '-keyout', keyPath, '-multivalue-rdn', '-subj', subject, ...role,
  ], { encoding: 'utf8', stdio: 'pipe' })
  return { certificate, key: readFileSync(keyPath, 'utf8') }
}

/** The result of a handshake between a plain server and a plain client depends on Node.js and its OpenSSL. */
function handshakeWith ({ certificate: cert, key }: Issued, { certificate: ca }: Issued): string {
  const script = `const options = ${JSON.stringify({ cert, key, ca })}
    const server = tls.createServer(options).listen(0, '127.0.0.1', () => {
      tls.connect(server.address().port, '127.0.0.1', { ...options, checkServerIdentity () {} }, () => process.exit())
    })`
  const { status, signal } = spawnSync(process.execPath, ['-e', script], { cwd: pem.directory })
  return signal ?? (status === 0 ? 'works' : 'fails')
}

t.test('starts with a rare curve if a handshake works, and explains the fault otherwise', async (t) => {
  const rareCa = issue('brainpoolP256r1', '/CN=CA')
  const crashes = handshakeWith(issue('P-256', '/CN=node', rareCa), rareCa) === 'SIGSEGV'
  const fault = crashes
    ? /TLS_CERT: .* uses the curve (secp256k1|brainpoolP256r1), which crashes Node.js .*; use P-256/
    : /TLS_CERT: (clients|other nodes) would reject the .* \(no suitable signature algorithm\); create a new/
  const ca = issue('P-256', '/CN=CA')
  for (const [curve, issuer] of [['secp256k1', ca], ['brainpoolP256r1', ca], ['P-256', rareCa], ['P-384', ca]] as const) {
    const own = issue(curve, '/CN=node', issuer)
    const works = handshakeWith(own, issuer) === 'works'
    for (const config of [pem.server({ ...own, certificate: joined([own, issuer]) }), pem.peers(own, [issuer])]) {
      if (works) await t.resolves(buildNode(t, config), curve)
      else await t.rejects(buildNode(t, config), fault, curve)
    }
  }
})

t.test('reads the common name of a client with a rare curve', async (t) => {
  const names = { '/O=Shop, Inc./CN=web': 'web', '/O=a+CN=web+OU=b': 'web', '/O=a \\+ CN=admin': null, '/CN=a+CN=b': null, '/CN=\\\\0A': '\\0A' }
  for (const [subject, name] of Object.entries(names)) {
    t.equal(commonNameOf(new X509Certificate(issue('brainpoolP256r1', subject).certificate)), name, subject)
  }
})
