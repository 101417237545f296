import { connect } from 'node:net'
import { test, type Test } from 'tap'
import { supportedClusterVersion } from '../../model/cluster-version.ts'
import { issue, type Issued } from '../../cli/certificates/issue.ts'
import type { Config } from '../../app/config.ts'
import { authority, days, leaf, PemFolder } from '../support/certificates.ts'
import { matches } from '../support/matches.ts'
import { startNode } from '../support/node.ts'
import { sendRaw } from '../support/raw-http.ts'
import { waitFor } from '../support/wait-for.ts'
import { ask, connectionError, keyPair, type SecureAnswer } from './https.ts'

const ca = authority('Cluster CA')

interface Listening {
  port: number
  failed: () => Promise<number>
  /** Adds a node to the node list. */
  addMember: (id: string, peerAddress: string) => Promise<void>
  /** Sends a request to the peer port with this client certificate. */
  send: (method: string, path: string, certificate: Issued, headers?: Record<string, string>) => Promise<SecureAnswer>
}

/** Starts a node with an open peer port. */
async function listening (t: Test, config: Partial<Config>): Promise<Listening> {
  const { app } = await startNode(t, config)
  const address = await app.raft.listen('127.0.0.1', 0)
  const port = Number(address.split(':').at(-1))
  return {
    port,
    async failed () {
      const { payload } = await app.inject('/metrics')
      return Number(/changewell_tls_handshakes_failed_total\{use="peers"\} (\d+)/.exec(payload)?.[1])
    },
    async addMember (id, peerAddress) {
      const payload = { id, role: 'replica', peerAddress, apiAddress: 'a:1' }
      matches(t, await app.inject({ method: 'POST', url: '/cluster/members?wait=0', payload }), { statusCode: 202 })
    },
    send: (method, path, certificate, headers = {}) => ask(port, path, {
      method, headers, ca: ca.certificate, ...keyPair(certificate), ...(method === 'POST' ? { body: {} } : {}),
    }),
  }
}

/** The fields of a join request that do not depend on the certificate. */
const request = { role: 'replica', apiAddress: 'a:1', isEmpty: true, clusterVersionMax: supportedClusterVersion }

test('accepts certificates from the cluster CA on the peer port', async (t) => {
  const { port, failed } = await listening(t, new PemFolder(t).peers(leaf(ca), [ca]))
  const trusted = { ca: ca.certificate }
  t.equal(await connectionError(t, port, { ...trusted, ...keyPair(leaf(ca)) }), null)
  t.equal(await connectionError(t, port, { ...trusted, ...keyPair(leaf(ca, { usages: ['clientAuth'] })) }), null)
  t.equal(await failed(), 0)
})

test('rejects all other certificates on the peer port', async (t) => {
  const clients = authority('Client CA')
  const servers = authority('Server CA')
  const pem = new PemFolder(t)
  const api = { ...pem.server(leaf(servers)), ...pem.clients([clients], 'required') }
  const { port, failed } = await listening(t, { ...pem.peers(leaf(ca), [ca]), ...api })
  const invalid: Record<string, Issued> = {
    'from another CA with the same name': leaf(authority('Cluster CA')),
    'from the client CA': leaf(clients),
    'from the server CA': leaf(servers),
    expired: leaf(ca, { notBefore: days(-9), notAfter: days(-2) }),
    'not yet valid': leaf(ca, { notBefore: days(2) }),
    'for servers only': leaf(ca, { usages: ['serverAuth'] }),
    'self-signed': leaf(null),
    'signed by a certificate that is not a CA': signedByLeaf(),
  }
  for (const [what, certificate] of Object.entries(invalid)) {
    t.ok(await connectionError(t, port, { ca: ca.certificate, ...keyPair(certificate) }), `rejects a certificate that is ${what}`)
  }
  t.match(await connectionError(t, port, { ca: ca.certificate }), /CERTIFICATE_REQUIRED/)
  t.match(await connectionError(t, port, { ca: ca.certificate, ...keyPair(leaf(ca)), maxVersion: 'TLSv1.2' }), /protocol version|PROTOCOL_VERSION/)
  t.equal(await failed(), Object.keys(invalid).length + 2)
})

/** Creates a certificate that is signed by a leaf certificate, with the leaf as intermediate. */
function signedByLeaf (): Issued {
  const above = leaf(ca)
  const own = issue({ commonName: 'below', usages: ['clientAuth'], notBefore: days(-1), notAfter: days(9) }, above)
  return { ...own, certificate: own.certificate + above.certificate }
}

test('rejects peer certificates on the client port', async (t) => {
  const clients = authority('Client CA')
  const servers = authority('Server CA')
  const pem = new PemFolder(t)
  const config = { ...pem.peers(leaf(ca), [ca]), ...pem.server(leaf(servers)), ...pem.clients([clients], 'required') }
  const { port } = await startNode(t, config)
  t.ok(await connectionError(t, port, { ca: servers.certificate, ...keyPair(leaf(ca)) }))
  t.equal(await connectionError(t, port, { ca: servers.certificate, ...keyPair(leaf(clients)) }), null)
})

test('verifies the intermediate certificates of peers', async (t) => {
  const between = authority('Between', {}, ca)
  const own = leaf(between)
  const chain = { ...own, certificate: own.certificate + between.certificate }
  const { port } = await listening(t, new PemFolder(t).peers(chain, [ca]))
  t.equal(await connectionError(t, port, { ca: ca.certificate, ...keyPair(chain) }), null)
  t.ok(await connectionError(t, port, { ca: ca.certificate, ...keyPair(own) }), 'rejects a certificate without its intermediate')
})

test('rejects connections without TLS on the peer port', async (t) => {
  const { port } = await listening(t, new PemFolder(t).peers(leaf(ca), [ca]))
  const url = `http://127.0.0.1:${port}`
  const garbage = ['GET /join HTTP/1.1\r\nhost: a\r\n\r\n', Buffer.alloc(70_000, 0xff), Buffer.from('160301ffff01', 'hex'), '\n'.repeat(99)]
  for (const bytes of garbage) {
    // Does not wait for the node to close the connection, which can take until the handshake timeout.
    const response = await sendRaw(url, bytes, () => true, 1).catch(({ code }: NodeJS.ErrnoException) => {
      // If the node closes the connection while data is in transit, the socket reports a connection reset.
      t.equal(code, 'ECONNRESET')
      return null
    })
    t.equal(response?.status || 0, 0)
  }
  t.equal(await connectionError(t, port, { ca: ca.certificate, ...keyPair(leaf(ca)) }), null)
})

test('accepts peers while 1000 connections never finish their handshake', async (t) => {
  const { port } = await listening(t, new PemFolder(t).peers(leaf(ca), [ca]))
  const sockets = Array.from({ length: 1000 }, () => connect(port, '127.0.0.1').on('error', () => {}))
  t.teardown(() => { for (const socket of sockets) socket.destroy() })
  let closed = 0
  await new Promise<void>((resolve) => {
    for (const socket of sockets) socket.once('close', () => { if (++closed === 1000 - 256) resolve() })
  })
  t.equal(await connectionError(t, port, { ca: ca.certificate, ...keyPair(leaf(ca)) }), null)
})

test('checks the host in the certificate of a joining node', async (t) => {
  const { port } = await listening(t, { ...new PemFolder(t).peers(leaf(ca), [ca]), peerTlsIdentity: 'host' })
  const join = async (own: Issued, peerAddress: string) => ask(port, '/join', {
    method: 'POST',
    ca: ca.certificate,
    ...keyPair(own),
    body: { ...request, id: '0123456789abcdef', peerAddress },
  })
  matches(t, await join(leaf(ca), 'elsewhere.example:1'), { status: 403, body: { code: 'PEER_CERTIFICATE' } })
  matches(t, await join(leaf(ca), '127.0.0.2:1'), { status: 403, body: { code: 'PEER_CERTIFICATE' } })
  // The certificate is accepted. The join fails because no node listens at this address.
  const unreachable = { body: { code: 'ADDRESS_UNREACHABLE' } }
  matches(t, await join(leaf(ca), '127.0.0.1:1'), unreachable)
  matches(t, await join(leaf(ca, { names: ['elsewhere.example'] }), 'elsewhere.example:1'), unreachable)
})

test('checks the node id in the certificate of a joining node', async (t) => {
  const { port } = await listening(t, { ...new PemFolder(t).peers(leaf(ca), [ca]), peerTlsIdentity: 'node-id' })
  const [id, other] = ['0123456789abcdef', 'fedcba9876543210']
  const own = leaf(ca, { names: [`urn:changewell:node:${id}`] })
  const join = async (claimedId: string) => ask(port, '/join', {
    method: 'POST',
    ca: ca.certificate,
    ...keyPair(own),
    body: { ...request, id: claimedId, peerAddress: '127.0.0.1:1' },
  })
  matches(t, await join(other!), { status: 403, body: { code: 'PEER_CERTIFICATE', reason: /urn:changewell:node:fedcba9876543210/ } })
  matches(t, await join(id!), { body: { code: 'ADDRESS_UNREACHABLE' } }, 'accepts the certificate')
})

test('checks the node id in the certificate of snapshot and identity requests', async (t) => {
  const node = await listening(t, { ...new PemFolder(t).peers(leaf(ca), [ca]), peerTlsIdentity: 'node-id' })
  const [member, newcomer] = ['0123456789abcdef', 'fedcba9876543210'] as const
  await node.addMember(member, '127.0.0.1:1')
  const certificateOf = (id: string) => leaf(ca, { names: [`urn:changewell:node:${id}`] })
  const foreign = { status: 403, body: { code: 'PEER_CERTIFICATE' } }
  for (const [method, path] of [['GET', '/snapshots/1-1'], ['POST', '/identity']] as const) {
    matches(t, await node.send(method, path, leaf(ca), { 'changewell-node': member }), foreign, path)
    matches(t, await node.send(method, path, certificateOf(newcomer), { 'changewell-node': member }), foreign, path)
    const unnamed = await node.send(method, path, certificateOf(member))
    matches(t, unnamed, { status: 400, body: { reason: /header changewell-node is missing/ } }, path)
  }
  const [asMember, asNewcomer] = [{ 'changewell-node': member }, { 'changewell-node': newcomer }]
  const snapshot = (id: string, headers: Record<string, string>) => node.send('GET', '/snapshots/1-1', certificateOf(id), headers)
  matches(t, await snapshot(newcomer, asNewcomer), { status: 404, body: { code: 'MEMBER_NOT_FOUND' } })
  matches(t, await snapshot(member, asMember), { status: 404, body: { code: 'SNAPSHOT_GONE' } })
  matches(t, await node.send('POST', '/identity', certificateOf(newcomer), asNewcomer), { status: 200 })
})

test('checks the host in the certificate of snapshot and identity requests', async (t) => {
  const node = await listening(t, { ...new PemFolder(t).peers(leaf(ca), [ca]), peerTlsIdentity: 'host' })
  const member = '0123456789abcdef'
  await node.addMember(member, 'member.example:1')
  const [elsewhere, memberHost] = [leaf(ca, { names: ['elsewhere.example'] }), leaf(ca, { names: ['member.example'] })]
  const foreign = { status: 403, body: { code: 'PEER_CERTIFICATE' } }
  const asMemberElsewhere = { 'changewell-node': member, 'changewell-address': 'elsewhere.example:1' }
  matches(t, await node.send('GET', '/snapshots/1-1', elsewhere, asMemberElsewhere), foreign, 'the member has another host')
  matches(t, await node.send('GET', `/snapshots/1-1/${'0'.repeat(16)}/CURRENT`, elsewhere, asMemberElsewhere), foreign, 'a listed file')
  const asMember = { 'changewell-node': member }
  matches(t, await node.send('GET', '/snapshots/1-1', memberHost, asMember), { status: 404, body: { code: 'SNAPSHOT_GONE' } })
  matches(t, await node.send('POST', '/identity', memberHost, asMemberElsewhere), foreign)
  matches(t, await node.send('POST', '/identity', elsewhere, asMemberElsewhere), { status: 200 }, 'a member can change its host')
})

test('stops without waiting for the timeout of a handshake on the peer port', async (t) => {
  const { app } = await startNode(t, new PemFolder(t).peers(leaf(ca), [ca]))
  const port = Number((await app.raft.listen('127.0.0.1', 0)).split(':').at(-1))
  // The timeout of the handshake never fires.
  const { setTimeout } = globalThis
  const timers = t.capture(globalThis, 'setTimeout', (task: () => void, ms: number, ...values: []) => (
    setTimeout(ms === 10_000 ? () => {} : task, ms, ...values)))
  const socket = connect(port, '127.0.0.1').on('error', () => {})
  await waitFor(() => timers.calls.some(({ args }) => args[1] === 10_000), 'the start of the handshake')
  timers.restore()
  await t.resolves(Promise.all([app.close(), waitFor(() => socket.closed, 'the end of the connection')]))
})
