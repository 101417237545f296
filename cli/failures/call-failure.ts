import { opensslReason } from '../../lib/openssl-reason.ts'

/** The URL of the node, and the paths of the client certificate and its key, which can be empty. */
export interface CallTarget {
  url: string
  cert: string
  key: string
}

/** TLS alerts that a server sends because of the client certificate (RFC 8446, section 6). */
const certificateAlerts = /certificate|unknown ca|access denied|decrypt error/

/** Explains why a node is unreachable and how to fix it. */
export function explainCallFailure (error: NodeJS.ErrnoException, target: CallTarget): string {
  const { code = '', message } = error
  const { url, cert, key } = target
  if (code.startsWith('ERR_OSSL_')) {
    const reason = message.slice(message.lastIndexOf(':') + 1)
    return `cannot use ${cert} with ${key}: ${reason}. ` +
      'Set --cert to a PEM certificate and --key to its private key.'
  }
  const alert = opensslReason(message)
  if (alert !== null) return explainAlert(alert, target)
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return `the certificate of ${url} is not valid for this host (${message}). Set --url to a host name that the certificate contains.`
  }
  // For a certificate that fails verification, `code` is one of OpenSSL's many error codes.
  if (/CERT|ISSUER|LEAF_SIGNATURE|INVALID_(CA|PURPOSE)/.test(code)) {
    return `the certificate of ${url} is not trusted (${message}). ${/EXPIRED|NOT_YET/.test(code)
      ? 'Renew the certificate, or correct the clock of this machine.'
      : 'Set --ca to the CA that signed it.'}`
  }
  if (code === 'ECONNRESET') return explainReset(target)
  return `cannot connect to ${url} (${message || code}). Set --url to a running node.`
}

function explainAlert (alert: string, { url, cert }: CallTarget): string {
  if (alert === 'wrong version number') return `${url} does not use TLS. Use http:// in --url.`
  const isRequired = /certificate required|handshake failure/.test(alert)
  if (isRequired && cert === '') {
    return `${url} requires a client certificate. Set --cert and --key.`
  }
  if (isRequired || certificateAlerts.test(alert.replace('sslv3 alert ', ''))) {
    return explainRejection(`${url} rejected the client certificate ${cert} (${alert})`)
  }
  return `TLS handshake with ${url} failed (${alert}). Check that --url is a Changewell node.`
}

/** A node closes the connection without a TLS alert when it rejects a client certificate. */
function explainReset ({ url, cert }: CallTarget): string {
  if (!url.startsWith('https:')) return `${url} closed the connection. If the node uses HTTPS, use https:// in --url.`
  if (cert === '') return `${url} closed the connection. Try again, or call another node with --url.`
  return explainRejection(`${url} closed the connection, probably because it rejected the client certificate ${cert}`)
}

function explainRejection (reason: string): string {
  return `${reason}. Set --cert to a valid client certificate, signed by a CA that the node trusts (its setting CHANGEWELL_CLIENT_CA).`
}
