import type { Server, TLSSocket } from 'node:tls'
import type { FastifyBaseLogger } from 'fastify'
import { remoteAddressOf } from '../connections/node-internals.ts'
import { opensslReason } from '../../lib/openssl-reason.ts'

/** Explains the error codes that Node.js and OpenSSL use for an invalid peer certificate. */
const certificateFaults: Record<string, string> = {
  CERT_HAS_EXPIRED: 'has expired',
  CERT_NOT_YET_VALID: 'is not valid yet; check the clocks of both machines',
  INVALID_PURPOSE: 'is not a server certificate',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'is self-signed',
}

const untrustedPattern = /^(UNABLE_TO_|SELF_SIGNED_|CERT_SIGNATURE_FAILURE$|INVALID_CA$|CERT_UNTRUSTED$)/

/** Describes why the TLS connection to a peer failed. Null for errors outside TLS. */
export function peerHandshakeFailure ({ code = '', message }: NodeJS.ErrnoException): string | null {
  if (Object.hasOwn(certificateFaults, code)) return `its certificate ${certificateFaults[code]} (${code})`
  if (untrustedPattern.test(code)) {
    return `its certificate is not signed by a CA in CHANGEWELL_PEER_TLS_CA, or intermediates are missing (${code})`
  }
  const reason = opensslReason(message)
  if (reason === null) return null
  return reason === 'wrong version number' ? 'it does not use TLS' : `TLS handshake failed (${reason})`
}

/** Logs failed handshakes of clients at the level `debug`, because any client can cause many failures. */
export function logFailedHandshakes (server: Server, log: FastifyBaseLogger): void {
  server.on('tlsClientError', (error: NodeJS.ErrnoException, socket: TLSSocket) => {
    // After Node.js rejects a certificate, the error only states that the connection was closed.
    const { authorizationError } = socket
    const reason = authorizationError ? `invalid certificate (${String(authorizationError)})` : error.code ?? error.message
    log.debug({ address: remoteAddressOf(socket), reason }, 'TLS handshake with client failed')
  })
}
