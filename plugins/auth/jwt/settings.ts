import { createPublicKey, X509Certificate, type JsonWebKey } from 'node:crypto'
import { Problem } from '../../../model/problem.ts'

/** The replicated settings of an issuer of JWTs. `plugins/api/access/issuers.ts` describes the fields. */
export interface IssuerSettings {
  url: string
  audience: string
  nameClaim: string
  groupsClaim: string
  tokenDaysMax: number
  keys?: JsonWebKey[]
  keysUrl?: string
  keysToken?: string
  ca?: string
  clientId?: string
  clientSecret?: string
  scopes?: string[]
  /** Signs the claims from the userinfo endpoint. It exists while the API field `userinfo` is true. */
  userinfoKey?: string
}

/**
 * Checks the rules that a JSON Schema cannot express.
 *
 * @throws Problem INVALID_FIELD
 */
export function checkSettings ({ url, keys, keysUrl, keysToken, ca, clientId, ...client }: IssuerSettings): void {
  const check = (field: string, reason: string | null): void => {
    if (reason !== null) throw new Problem('INVALID_FIELD', { field: `/${field}`, reason })
  }
  // Without discovery, the node only compares `url` with the claim `iss`, which can be any text.
  if (clientId !== undefined || (keys ?? keysUrl) === undefined) check('url', urlFault(url))
  if (keysUrl !== undefined) check('keysUrl', urlFault(keysUrl))
  if (keys !== undefined && (keysUrl ?? keysToken) !== undefined) check('keys', 'cannot be combined with keysUrl or keysToken')
  keys?.forEach((key, at) => check(`keys/${at}`, keyFault(key)))
  if (ca !== undefined) check('ca', certificateFault(ca))
  for (const field of ['clientSecret', 'scopes'] as const) {
    if (client[field] !== undefined && clientId === undefined) check(field, 'requires clientId')
  }
  if (client.userinfoKey !== undefined && clientId === undefined) check('userinfo', 'requires clientId')
}

/**
 * Returns why a node must not call a URL, or null.
 *
 * @param allowsLoopback false to require HTTPS for all hosts
 */
export function urlFault (text: string, allowsLoopback = true): string | null {
  if (!URL.canParse(text)) return 'must be a URL such as https://login.example.com'
  const { protocol, hostname, username, password } = new URL(text)
  if (username !== '' || password !== '') return 'must be a URL without credentials'
  const isLoopback = /^(localhost|\[::1\]|127(\.\d+){3})$/.test(hostname)
  if (protocol === 'https:' || (protocol === 'http:' && isLoopback && allowsLoopback)) return null
  return `must be a URL with https:${allowsLoopback ? ', or with http: and a loopback address' : ''}`
}

/** Returns why a JSON Web Key cannot verify signatures, or null. */
export function keyFault (key: JsonWebKey): string | null {
  if (key.d !== undefined || key.k !== undefined) return 'must be a public key, but is a private key or a shared secret'
  try {
    const { modulusLength = Infinity } = createPublicKey({ key, format: 'jwk' }).asymmetricKeyDetails ?? {}
    return modulusLength < 2048 ? 'must be a public key with at least 2048 bits' : null
  } catch {
    return 'must be a public key in the JWK format, with the type RSA, EC or OKP'
  }
}

function certificateFault (pem: string): string | null {
  try {
    return new X509Certificate(pem) && null
  } catch {
    return 'must be a certificate in the PEM format'
  }
}
