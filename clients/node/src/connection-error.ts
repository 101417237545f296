import type { Address } from './address.ts'
import { ChangewellError, messageOf } from './error.ts'

const untrustedCodes = [
  'DEPTH_ZERO_SELF_SIGNED_CERT', 'SELF_SIGNED_CERT_IN_CHAIN', 'UNABLE_TO_GET_ISSUER_CERT', 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]

/** Explains why a request got no response. Many messages of Node.js do not name the solution. */
export function connectionError (cause: unknown, { isSecure, host }: Address): ChangewellError {
  const { code = '' } = cause as NodeJS.ErrnoException
  const reason = messageOf(cause)
  let message = `The request to ${host} failed: ${reason}`
  if (isSecure && /wrong version number|packet length too long/.test(reason)) {
    message = `${host} does not use TLS. Use http:// instead of https:// in the URL.`
  } else if (!isSecure && (code === 'ECONNRESET' || code.startsWith('HPE_'))) {
    message += '. If the node uses TLS, use https:// instead of http:// in the URL.'
  } else if (untrustedCodes.includes(code)) {
    message += '. Set the option "ca" to the certificate of the CA that has signed the certificate of the node.'
  } else if (/certificate required/.test(reason)) {
    message = `${host} requires a client certificate. Set the options "cert" and "key".`
  }
  return new ChangewellError({ code: 'UNREACHABLE', message, cause })
}
