import { execFile } from 'node:child_process'
import { createServer } from 'node:https'
import type { TLSSocket } from 'node:tls'
import { promisify } from 'node:util'
import { test, type Test } from 'tap'
import type { Issued } from '../../cli/certificates/issue.ts'
import { environmentOf } from './environment.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { spawnNode } from '../support/node-process.ts'
import { waitFor } from '../support/wait-for.ts'
import { connectionError, keyPair, portOf } from './https.ts'

/** The first CA is trusted by the cluster, the second by the operating system. */
const [cluster, system] = [authority('Cluster CA'), authority('System CA')]

/** Returns environment variables that make Node.js trust the system CA by default. */
function trustingSystem (pem: PemFolder): Record<string, string> {
  const file = pem.write('system.pem', system.certificate)
  const flags = ['--use-openssl-ca', '--use-system-ca'].filter((flag) => process.allowedNodeEnvironmentFlags.has(flag))
  // Use only one flag, because newer versions of Node.js reject both flags together.
  return { NODE_EXTRA_CA_CERTS: file, SSL_CERT_FILE: file, NODE_OPTIONS: flags.at(-1) ?? '' }
}

interface Server {
  port: number
  requests: string[]
}

/** Starts an HTTPS server that acts as a node of the cluster. */
async function server (t: Test, own: Issued): Promise<Server> {
  const requests: string[] = []
  const options = { ...keyPair(own), ca: cluster.certificate, requestCert: true, rejectUnauthorized: false }
  const https = createServer(options, (request, response) => {
    requests.push(`${request.method} ${request.url} ${(request.socket as TLSSocket).getProtocol()}`)
    response.setHeader('content-type', 'application/json').end('{"id":"0123456789abcdef","clusterId":null}')
  })
  https.listen(0, '127.0.0.1')
  await waitFor(() => https.listening, 'the server to listen')
  t.teardown(() => { https.closeAllConnections(); https.close() })
  return { port: portOf(https), requests }
}

test('does not trust system CAs for peers', async (t) => {
  const pem = new PemFolder(t)
  const trusted = trustingSystem(pem)
  const [trustedPeer, untrustedPeer] = [await server(t, leaf(cluster)), await server(t, leaf(system))]
  // Checks that the environment variables work: a program without its own CA accepts the certificate.
  const program = `fetch('https://localhost:${untrustedPeer.port}/').then(({ status }) => console.log(status))`
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', program], { env: trusted })
  t.equal(stdout, '200\n')
  untrustedPeer.requests.length = 0

  const node = spawnNode(t, {
    ...environmentOf(pem.peers(leaf(cluster), [cluster])),
    ...trusted,
    CHANGEWELL_JOIN: `127.0.0.1:${trustedPeer.port},127.0.0.1:${untrustedPeer.port}`,
  })
  const log = (): string => node.lines.findLast((line) => /join the cluster/.test(line)) ?? ''
  const reason = new RegExp(`127\\.0\\.0\\.1:${untrustedPeer.port} .*its certificate is not signed by a CA in CHANGEWELL_PEER_TLS_CA`)
  await waitFor(() => trustedPeer.requests.length > 0 && reason.test(log()), 'the requests of the node', 60)
  t.match(trustedPeer.requests[0], /TLSv1\.3/)
  t.strictSame(untrustedPeer.requests, [])

  await node.listening
  const [, port] = /listening for peers at 127\.0\.0\.1:(\d+)/.exec(node.lines.join('\n')) ?? []
  const trustedCa = { ca: cluster.certificate }
  t.equal(await connectionError(t, Number(port), { ...trustedCa, ...keyPair(leaf(cluster)) }), null)
  t.ok(await connectionError(t, Number(port), { ...trustedCa, ...keyPair(leaf(system)) }))
})
