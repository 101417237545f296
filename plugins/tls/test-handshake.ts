import type { X509Certificate } from 'node:crypto'
import { duplexPair, type Duplex } from 'node:stream'
import { connect, createServer, type ConnectionOptions, type SecureContextOptions, type TlsOptions, type TLSSocket } from 'node:tls'
import type { Bundle, BundleFiles } from './bundle.ts'
import { chainEnds, pemOf } from './certificates.ts'
import { findFatalCurve } from './fatal-curve.ts'
import { opensslReason } from '../../lib/openssl-reason.ts'

/** A handshake in memory takes a few milliseconds. The timeout allows for a very busy machine. */
const timeoutMs = 10_000

/**
 * Performs a TLS handshake in memory to find faults that only OpenSSL detects, such as a weak key in the chain. Host
 * names are not checked. For the peer port, both sides of the test use the CA bundle. For the client port, the test
 * client trusts the last certificate of the chain, because the CAs of real clients are unknown.
 */
export async function testHandshake (
  { cert, hasSharedCa }: BundleFiles, { chain, authorities }: Bundle, context: SecureContextOptions
): Promise<string[]> {
  const curve = await findFatalCurve(hasSharedCa ? [...chain, ...authorities] : chain)
  if (curve !== null) {
    return [`${cert.setting}: the certificate in ${cert.path} or a CA uses the curve ${curve}, which crashes Node.js ${process.version}; ` +
      'use P-256, P-384 or RSA instead.']
  }
  const reason = await (hasSharedCa
    ? failureOf({ ...context, requestCert: true, rejectUnauthorized: true }, context)
    : failureOf(context, { ca: pemOf(chainEnds(withoutExpiredIssuers(chain))), allowPartialTrustChain: true }))
  if (reason === null) return []
  return [`${cert.setting}: ${hasSharedCa ? 'other nodes' : 'clients'} would reject the certificate in ${cert.path} (${reason}); ` +
    'create a new certificate, for example with changewell certs, or renew the intermediates.']
}

/**
 * Removes expired certificates, because clients can trust a newer certificate of the same CA instead. Keeps the first
 * certificate and its direct issuer, even if they have expired.
 */
function withoutExpiredIssuers (chain: readonly X509Certificate[]): X509Certificate[] {
  const now = Date.now()
  return chain.filter((certificate, index) => (
    index === 0 || chain[0]!.issuer === certificate.subject || Date.parse(certificate.validTo) > now))
}

/** Returns the error of the side that fails first, or null if the handshake succeeds. */
async function failureOf (serverOptions: TlsOptions, clientOptions: ConnectionOptions): Promise<string | null> {
  const [clientEnd, serverEnd] = duplexPair()
  const streams: Duplex[] = [clientEnd, serverEnd]
  let timer: NodeJS.Timeout | undefined
  try {
    return await new Promise((resolve) => {
      timer = setTimeout(() => resolve('handshake timeout'), timeoutMs)
      let connected = 0
      const onConnected = (socket: TLSSocket): void => {
        // Ignore errors: with TLS 1.2, the other side can still reject the handshake and close the connection.
        streams.push(socket.on('error', () => {}))
        if (++connected === 2) resolve(null)
      }
      const server = createServer(serverOptions, onConnected)
      server.once('tlsClientError', (error, { authorizationError }: TLSSocket) => {
        // After Node.js rejects a certificate, the error only states that the connection was closed.
        resolve(authorizationError ? `as a client certificate: ${String(authorizationError)}` : reasonOf(error))
      })
      // Start the server first, so that the result is the error of the server, not the alert that the client receives.
      server.emit('connection', serverEnd)
      const client = connect({ ...clientOptions, socket: clientEnd, checkServerIdentity: () => undefined })
      client.once('secureConnect', () => onConnected(client)).once('error', (error) => resolve(reasonOf(error)))
    })
  } finally {
    clearTimeout(timer)
    for (const stream of streams) stream.destroy()
  }
}

function reasonOf ({ message }: Error): string {
  return opensslReason(message) ?? message
}
