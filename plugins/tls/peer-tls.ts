import { X509Certificate } from 'node:crypto'
import { isIP, type Socket } from 'node:net'
import { connect, createSecureContext, TLSSocket, type SecureContext, type Server, type TlsOptions } from 'node:tls'
import { serialLookup } from '../../discovery/names.ts'
import { altNamesOf } from './certificates.ts'
import type { Credentials } from './credentials.ts'
import { peerHandshakeFailure } from './handshake-failure.ts'
import { BoundedMap } from '../../lib/bounded-map.ts'

/** Maximum number of cached TLS sessions. */
const sessionsMax = 100

/** The required name in the certificate of a peer: any name, the host of the peer, or its node id. */
export type PeerIdentity = 'any' | 'host' | 'node-id'

export interface PeerClaim {
  /** Node id. Null to accept any node. */
  id: string | null
  /** Host name or IP address. */
  host: string | null
}

/**
 * Mutual TLS between nodes, for incoming and outgoing connections. Only the cluster CA is trusted. With the CA of
 * clients, one wrongly issued certificate could read all data, vote and lead. The whole chain in the file is trusted,
 * because Node.js 20 cannot trust an intermediate certificate alone.
 */
export class PeerTls {
  readonly #credentials: Credentials
  readonly #identity: PeerIdentity
  readonly #sessions = new BoundedMap<string, Buffer>(sessionsMax)
  #context: SecureContext

  constructor (credentials: Credentials, identity: PeerIdentity) {
    this.#credentials = credentials
    this.#identity = identity
    this.#context = createSecureContext(credentials.contextOptions)
    credentials.onChange(() => {
      this.#context = createSecureContext(credentials.contextOptions)
      // A resumed session would skip verification with the new CA bundle.
      this.#sessions.clear()
    })
  }

  get listenerOptions (): TlsOptions {
    return { ...this.#credentials.contextOptions, requestCert: true, rejectUnauthorized: true }
  }

  /** Returns a function that aborts the running handshakes of the server. */
  attach (server: Server): () => void {
    return this.#credentials.attach(server)
  }

  /**
   * Opens a connection to a node. The caller can write to the socket immediately.
   *
   * @param id expected node id, or null for any node
   */
  connect (host: string, port: number, id: string | null): Socket {
    // The peer sends no certificate when a TLS session is resumed. Resume a session only for the node id that the first
    // handshake verified.
    const key = `${host} ${port} ${id ?? 'any'}`
    const session = this.#sessions.get(key)
    const socket = connect({
      host,
      port,
      lookup: serialLookup,
      secureContext: this.#context,
      // An IP address is not a valid server name (RFC 6066, section 3).
      ...(isIP(host) === 0 ? { servername: host } : {}),
      ...(session === undefined ? {} : { session }),
      checkServerIdentity: (_host, { raw }) => {
        const mismatch = mismatchOf(this.#identity, new X509Certificate(raw), { id, host })
        return mismatch === null ? undefined : new PeerCertificateError(mismatch)
      },
    })
    // Register this listener first, so that all later listeners get the improved message.
    socket.once('error', (error) => { error.message = peerHandshakeFailure(error) ?? error.message })
    socket.on('session', (session: Buffer) => this.#sessions.set(key, session))
    return socket
  }

  /**
   * Explains why the certificate of a connected peer does not match the id and host that the peer claims to have. Null
   * if the certificate matches.
   */
  mismatch (socket: Socket, claim: { id: string, host: string | null }): string | null {
    const certificate = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined
    if (certificate === undefined) return 'it did not send a certificate'
    return mismatchOf(this.#identity, certificate, claim)
  }

  /** Returns why peers would reject the certificate of this node, or null if peers would accept the certificate. */
  ownMismatch (claim: { id: string, host: string | null }): string | null {
    const [own] = this.#credentials.certificates
    return mismatchOf(this.#identity, own!.certificate, claim)
  }
}

/** The certificate belongs to a different node. */
class PeerCertificateError extends Error {
  readonly code = 'ERR_PEER_CERTIFICATE'
}

function mismatchOf (identity: PeerIdentity, certificate: X509Certificate, { id, host }: PeerClaim): string | null {
  if (identity === 'any') return null
  if (identity === 'node-id') {
    const name = `urn:changewell:node:${id}`
    if (id === null || altNamesOf(certificate).includes(`URI:${name}`)) return null
    return `its certificate is not valid for node ${id}, because the subject alternative name URI:${name} is missing`
  }
  if (host === null) return 'it did not send its host name, which its certificate must match'
  const match = isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)
  return match === undefined ? `its certificate is not valid for the host ${host}` : null
}
