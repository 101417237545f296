import type { FastifyInstance, FastifyRequest } from 'fastify'
import { TLSSocket } from 'node:tls'
import { Problem } from '../../model/problem.ts'
import { identityOf, subjectOf } from './certificates.ts'

/** The verified certificate of a client. */
export interface ClientCertificate {
  /** For logs and messages: `CN=web, O=Example`. */
  subject: string
  /** For rules: `web` or `DNS:web.example`. Null if the certificate has no name. */
  identity: string | null
  /** Milliseconds since 1970. */
  expiresAt: number
}

/**
 * The valid certificate of the client, or the reason why the certificate is invalid. Both are null if the client sent
 * no certificate.
 */
type HandshakeResult = { certificate: ClientCertificate | null, fault: string | null }

const noCertificate: HandshakeResult = { certificate: null, fault: null }

declare module 'fastify' {
  interface FastifyRequest {
    /** The client certificate, verified with CHANGEWELL_CLIENT_CA. Null if the client sent no certificate. */
    readonly clientCertificate: ClientCertificate | null
  }
}

/**
 * Adds `request.clientCertificate`, and adds the subject of the certificate to the log messages of the request. Rejects
 * requests with an invalid certificate.
 */
export function clientCertificates (app: FastifyInstance): void {
  const results = new WeakMap<object, HandshakeResult>()

  function resultOf (request: FastifyRequest): HandshakeResult {
    const { socket, stream } = request.raw as { socket?: unknown, stream?: { session?: { socket: unknown } } }
    // All requests of an HTTP/2 session share a connection.
    const connection = stream?.session ?? socket
    if (typeof connection !== 'object' || connection === null) return noCertificate
    let result = results.get(connection)
    if (result === undefined) {
      result = readCertificate(stream?.session?.socket ?? socket)
      results.set(connection, result)
    }
    return result
  }

  app.decorateRequest('clientCertificate', {
    getter (this: FastifyRequest) { return resultOf(this).certificate },
  })
  app.addHook('onRequest', (request, _reply, next) => {
    const { certificate, fault } = resultOf(request)
    if (certificate !== null) request.log = request.log.child({ client: certificate.subject })
    if (fault === null) next()
    else next(new Problem('CERTIFICATE_REFUSED', { reason: fault }))
  })
}

function readCertificate (socket: unknown): HandshakeResult {
  if (!(socket instanceof TLSSocket || isTlsSocketProxy(socket))) return noCertificate
  const x509 = socket.getPeerX509Certificate()
  if (x509 === undefined) return noCertificate
  if (!socket.authorized) return { certificate: null, fault: String(socket.authorizationError) }
  return {
    certificate: {
      subject: subjectOf(x509),
      identity: identityOf(x509),
      expiresAt: Date.parse(x509.validTo),
    },
    fault: null,
  }
}

/** The socket of an HTTP/2 session is a `Proxy` object, which `instanceof TLSSocket` does not recognize. */
function isTlsSocketProxy (socket: unknown): socket is TLSSocket {
  return typeof (socket as Partial<TLSSocket> | null)?.getPeerX509Certificate === 'function'
}
