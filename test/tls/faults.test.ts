import { execFileSync } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import pino from 'pino'
import { test, type Test } from 'tap'
import type { Issued } from '../../cli/certificates/issue.ts'
import { Tls } from '../../plugins/tls/index.ts'
import { loadConfig } from '../../app/config-loader.ts'
import { type Config } from '../../app/config.ts'
import { authority, days, joined, leaf, PemFolder } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'

const ca = authority('Cluster CA')

async function faults (t: Test, config: Partial<Config>): Promise<string[]> {
  try {
    const tls = await Tls.open({ ...loadConfig({}), ...config }, pino({ level: 'silent' }))
    await tls.close()
    return []
  } catch (error) {
    const { faults: found = [], code } = error as { faults?: string[], code?: string }
    if (code !== 'TLS_FILES') throw error
    for (const fault of found) t.match(fault, /^CHANGEWELL_[A-Z0-9_]+\b.*\.$/, 'each fault is a sentence that starts with the name of a setting')
    return found
  }
}

/** Checks that the configuration has exactly one fault. */
async function oneFault (t: Test, config: Partial<Config>, words: RegExp, what = 'the message'): Promise<void> {
  const found = await faults(t, config)
  t.equal(found.length, 1, found.join('\n'))
  matches(t, found[0], words, what)
}

test('reports all faults at once', async (t) => {
  const pem = new PemFolder(t)
  const found = await faults(t, {
    tlsCert: '/missing/cert.pem',
    tlsKey: pem.write('no.key', 'no key'),
    clientAuth: 'required',
    ...pem.peers(leaf(authority('Other')), [ca]),
    peerTlsKey: '/missing/peer.key',
    insecurePeers: true,
  })
  t.match(found.join('\n'), /CLIENT_AUTH is required.*CHANGEWELL_CLIENT_CA/)
  t.match(found.join('\n'), /INSECURE_PEERS/)
  t.match(found.join('\n'), /TLS_CERT: cannot read \/missing\/cert.pem \(ENOENT\)/)
  t.match(found.join('\n'), /TLS_KEY: .*no.key contains no private key/)
  t.match(found.join('\n'), /PEER_TLS_KEY: cannot read \/missing\/peer.key/)
  t.match(found.join('\n'), /PEER_TLS_CERT: the certificate in .* is not signed by a CA in/)
  t.equal(found.length, 6)
})

test('reports settings that have no effect without other settings', async (t) => {
  const pem = new PemFolder(t)
  const server = pem.server(leaf(ca))
  const { clientCa } = pem.clients([authority('Client CA')], 'optional')
  await oneFault(t, { tlsCert: server.tlsCert }, /TLS_CERT is set, but CHANGEWELL_TLS_KEY is not/)
  await oneFault(t, { peerTlsCa: 'x' }, /PEER_TLS_CA is set, but CHANGEWELL_PEER_TLS_CERT and CHANGEWELL_PEER_TLS_KEY are not/)
  await oneFault(t, { ...server, clientCa }, /CHANGEWELL_CLIENT_AUTH is none/)
  await oneFault(t, { clientCa, clientAuth: 'optional' }, /TLS is disabled/)
  await oneFault(t, { http2: true }, /CHANGEWELL_HTTP2 is set, but TLS is disabled/)
  await oneFault(t, { httpPort: 0 }, /CHANGEWELL_HTTP_PORT is set/)
  await oneFault(t, { peerTlsIdentity: 'host' }, /PEER_TLS_IDENTITY is host, but TLS for peers is disabled/)
})

test('requires TLS for peers on public addresses, unless TLS is explicitly disabled', async (t) => {
  for (const peerHost of ['0.0.0.0', '::', '192.0.2.1']) await oneFault(t, { peerHost }, /CHANGEWELL_INSECURE_PEERS=true/)
  for (const peerHost of ['127.0.0.1', '127.9.9.9', '::1', 'localhost']) t.strictSame(await faults(t, { peerHost }), [])
  t.strictSame(await faults(t, { peerHost: '0.0.0.0', insecurePeers: true }), [])
  t.strictSame(await faults(t, { peerHost: '0.0.0.0', ...new PemFolder(t).peers(leaf(ca), [ca]) }), [])
})

test('reports why a certificate or key is invalid', async (t) => {
  const pem = new PemFolder(t)
  const [one, other] = [leaf(ca), leaf(ca)]
  const server = (own = one, key = own.key) => pem.server({ ...own, key })
  await oneFault(t, server(one, other.key), /TLS_KEY: the key in .* does not match the certificate/)
  const between = authority('Between', {}, ca)
  const below = leaf(between)
  await oneFault(t, server({ ...below, certificate: joined([between, below]) }), /TLS_CERT: .* must come first/)
  await oneFault(t, server(leaf(ca, { notBefore: days(-9), notAfter: days(-1) })), /expired on 20.*; renew it/)
  await oneFault(t, server(leaf(ca, { notBefore: days(1) })), /not valid until/)
  await oneFault(t, server(leaf(ca, { usages: ['clientAuth'] })), /lacks the extended key usage serverAuth/)
  await oneFault(t, server({ ...one, certificate: 'nothing' }), /contains no certificate/)
  const damaged = one.certificate.replace(/\n.{20}/, `\n${'A'.repeat(20)}`)
  await oneFault(t, server({ ...one, certificate: damaged }), /contains an invalid certificate/)
  const ends = {
    truncated: ['-----END CERTIFICATE--', /truncated, or not between BEGIN CERTIFICATE and END CERTIFICATE/],
    missing: ['', /truncated/],
    'with another label': ['-----END PUBLIC KEY-----', /truncated, or not between/],
    'inside a line': ['A-----END CERTIFICATE-----', /bad end line/],
  } as const
  for (const [what, [end, words]] of Object.entries(ends)) {
    const certificate = one.certificate.replace('-----END CERTIFICATE-----', end)
    const message = new RegExp(`TLS_CERT: .* contains an invalid certificate \\(${words.source}.*\\); replace it`)
    await oneFault(t, server({ ...one, certificate }), message, what)
  }
  await oneFault(t, server(one, one.key.slice(0, -9)), /TLS_KEY: the private key in .* is damaged, truncated or/)
  await oneFault(t, server(one, one.certificate), /TLS_KEY: .* contains no private key; it must contain a PEM key/)
  const secret = { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' } as const
  await oneFault(t, server(one, createPrivateKey(one.key).export(secret) as string), /passphrase/)
})

test('reports certificates that OpenSSL rejects', async (t) => {
  const pem = new PemFolder(t)
  const path = (name: string): string => join(pem.directory, name)
  const openssl = (...args: string[]) => execFileSync('openssl', args, { stdio: 'ignore' })
  const named = (name: string) => ({ tlsCert: path(`${name}.pem`), tlsKey: path(`${name}.key`) })
  openssl('req', '-x509', '-newkey', 'rsa:512', '-nodes', '-subj', '/CN=a', '-keyout', path('weak.key'), '-out', path('weak.pem'))
  await oneFault(t, named('weak'), /TLS_CERT: OpenSSL rejects .* \(ee key too small\); create a stronger certificate\./)
  // An X25519 key is for key exchange and cannot sign.
  openssl('genpkey', '-algorithm', 'x25519', '-out', path('other.key'))
  openssl('pkey', '-in', path('other.key'), '-pubout', '-out', path('other.pub'))
  openssl('req', '-newkey', 'rsa:2048', '-nodes', '-subj', '/CN=a', '-keyout', path('above.key'), '-out', path('csr'))
  openssl('x509', '-req', '-in', path('csr'), '-force_pubkey', path('other.pub'), '-signkey', path('above.key'), '-out', path('other.pem'))
  await oneFault(t, named('other'), /TLS_CERT: OpenSSL rejects .* \(unknown certificate type\); create a new certificate, for example with changewell certs\./)
})

test('reports certificates that make every handshake fail', async (t) => {
  const pem = new PemFolder(t)
  const path = (name: string): string => join(pem.directory, name)
  pem.write('ca.pem', ca.certificate)
  pem.write('ca.key', ca.key)
  pem.write('openssl.cnf', '[req]\ndistinguished_name = name\n[name]\n')
  const create = (key: string, ...extensions: string[]): Issued => {
    const [algorithm = '', option = ''] = key.split(' ')
    execFileSync('openssl', [
      'req', '-x509', '-config', path('openssl.cnf'), '-CA', path('ca.pem'), '-CAkey', path('ca.key'), '-subj', '/CN=node', '-nodes',
      '-newkey', algorithm, '-pkeyopt', option, '-keyout', path('made.key'), '-out', path('made.pem'),
      ...extensions.flatMap((extension) => ['-addext', extension]),
    ], { stdio: 'ignore' })
    return { certificate: readFileSync(path('made.pem'), 'utf8'), key: readFileSync(path('made.key'), 'utf8') }
  }
  const signedBy = (between: Issued): Issued => {
    const own = leaf(between)
    return { ...own, certificate: own.certificate + between.certificate }
  }
  const p256 = 'ec ec_paramgen_curve:P-256'
  const unusable: Record<string, [Issued, RegExp]> = {
    'a key for signing certificates only': [create(p256, 'keyUsage=critical,keyCertSign'), /unsuitable certificate purpose/],
    'an unknown critical extension': [create(p256, '1.2.3.4.5=critical,ASN1:UTF8String:x'), /unhandled critical extension/],
    'an expired intermediate': [signedBy(authority('Between', { notAfter: days(-0.5) }, ca)), /certificate has expired/],
    'an intermediate that is not valid yet': [signedBy(authority('Between', { notBefore: days(1) }, ca)), /certificate is not yet valid( or the system clock is incorrect)?/],
    'an intermediate that is not a CA': [signedBy(create(p256, 'basicConstraints=critical,CA:FALSE')), /unsuitable certificate purpose/],
    'an intermediate for client certificates only': [signedBy(authority('Between', { usages: ['clientAuth'] }, ca)), /unsuitable certificate purpose/],
  }
  for (const [what, [own, reason]] of Object.entries(unusable)) {
    const message = (who: string): RegExp => new RegExp(`TLS_CERT: ${who} would reject the certificate in .* \\((${reason.source})\\); create a new certificate`)
    await oneFault(t, pem.server(own), message('clients'), what)
    await oneFault(t, pem.peers(own, [ca]), message('other nodes'), what)
  }
  const servers: Record<string, Issued> = {
    'a key that cannot sign': create('rsa rsa_keygen_bits:2048', 'keyUsage=critical,keyEncipherment'),
    'an intermediate for server certificates only': signedBy(authority('Between', { usages: ['serverAuth'] }, ca)),
  }
  const message = /PEER_TLS_CERT: other nodes would reject .* \(as a client certificate: INVALID_PURPOSE\)/
  for (const [what, own] of Object.entries(servers)) {
    t.strictSame(await faults(t, pem.server(own)), [], what)
    await oneFault(t, pem.peers(own, [ca]), message, what)
  }
})

test('accepts all certificate chains that work in a handshake', async (t) => {
  const pem = new PemFolder(t)
  const own = { tlsCert: join(pem.directory, 'own.pem'), tlsKey: join(pem.directory, 'own.key') }
  const files = ['-keyout', own.tlsKey, '-out', own.tlsCert]
  for (const key of ['rsa:2048', 'ed25519']) {
    execFileSync('openssl', ['req', '-x509', '-newkey', key, '-nodes', '-subj', '/CN=self-signed', ...files], { stdio: 'ignore' })
    t.strictSame(await faults(t, own), [], key)
  }
  const expired = authority('Expired', { notAfter: days(-0.5) }, authority('Oldest'))
  const intermediate = authority('Intermediate', {}, expired)
  const server = leaf(intermediate)
  t.strictSame(await faults(t, pem.server({ ...server, certificate: joined([server, intermediate, expired]) })), [],
    'an expired certificate above the direct issuer')
  const root = authority('Root', { notAfter: days(-0.5) })
  const [other, between] = [authority('Other'), authority('Between', {}, root)]
  const signed = leaf(between)
  const chains = {
    'without its intermediate': [signed],
    'with its intermediate': [signed, between],
    'with an expired root': [signed, between, root],
    'with an unrelated CA': [signed, other],
    'in another order': [signed, root, between],
  }
  for (const [what, chain] of Object.entries(chains)) {
    t.strictSame(await faults(t, pem.server({ ...signed, certificate: joined(chain) })), [], what)
  }
})

test('requires a peer certificate that is signed by the cluster CA', async (t) => {
  const pem = new PemFolder(t)
  const between = authority('Between', {}, ca)
  const own = leaf(between)
  await oneFault(t, pem.peers(own, [ca]), /is not signed by a CA in/)
  t.strictSame(await faults(t, pem.peers({ ...own, certificate: own.certificate + between.certificate }, [ca])), [])
  await oneFault(t, pem.peers(leaf(ca, { usages: ['serverAuth'] }), [ca]), /lacks the extended key usage clientAuth/)
  await oneFault(t, pem.peers(own, [between]), /but not its issuer/)
  await oneFault(t, pem.peers(leaf(ca), [ca, leaf(null)]), /not a CA certificate/)
})

test('rejects an expired CA unless another CA is valid', async (t) => {
  const pem = new PemFolder(t)
  const expired = authority('Old CA', { notBefore: days(-9), notAfter: days(-1) })
  await oneFault(t, { ...pem.server(leaf(ca)), ...pem.clients([expired], 'optional') }, /expired on/)
  t.strictSame(await faults(t, pem.peers(leaf(ca), [expired, ca])), [])
  await oneFault(t, pem.peers(leaf(expired), [expired, ca]), /other nodes would reject .* \(certificate has expired\)/)
  const next = authority('Next CA')
  for (const own of [ca, next]) t.strictSame(await faults(t, pem.peers(leaf(own), [ca, next])), [], 'both CAs are valid during a rotation')
})

test('rejects a CA that is used for both clients and peers', async (t) => {
  const pem = new PemFolder(t)
  const config = { ...pem.peers(leaf(ca), [ca]), ...pem.server(leaf(ca)), ...pem.clients([authority(), ca], 'required') }
  await oneFault(t, config, /every client could join the cluster as a node/)
  const [certificate, key, renewed] = [pem.write('ca.pem', ca.certificate), pem.write('ca.key', ca.key), join(pem.directory, 'new.pem')]
  execFileSync('openssl', ['x509', '-in', certificate, '-signkey', key, '-days', '60', '-out', renewed], { stdio: 'ignore' })
  const renewedCa = { certificate: readFileSync(renewed, 'utf8'), key: ca.key }
  t.not(renewedCa.certificate, ca.certificate)
  await oneFault(t, { ...config, ...pem.clients([renewedCa], 'required') }, /every client could join/, 'a renewed CA with the same key')
})
