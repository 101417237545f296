import { X509Certificate } from 'node:crypto'

/** Extended key usage (RFC 5280, section 4.2.1.12). */
export type Usage = 'serverAuth' | 'clientAuth'

const usageIds: Record<Usage, string> = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' }

const pemPattern = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g

/** Matches the first and the last line of a PEM certificate, including labels such as `X509 CERTIFICATE`. */
const delimiter = /-----(?:BEGIN|END)[A-Z0-9 ]* CERTIFICATE-----/

/** Node.js has one text for all names that it cannot decode, such as `othername:<unsupported>`. */
const unreadableName = /^[^:]+:(<.*>)?$/

/**
 * Parses the certificates of a PEM text, in order.
 *
 * @throws when a certificate is invalid or truncated, or has a label other than CERTIFICATE; OpenSSL might otherwise
 *   trust a certificate that is not in the result
 */
export function parseCertificates (pem: string): X509Certificate[] {
  const found = (pem.match(pemPattern) ?? []).map((text) => new X509Certificate(text))
  if (delimiter.test(pem.replace(pemPattern, ''))) throw new Error('truncated, or not between BEGIN CERTIFICATE and END CERTIFICATE')
  return found
}

/** Joins certificates to one PEM text with consistent line ends, which OpenSSL requires. */
export function pemOf (certificates: readonly X509Certificate[]): string {
  return certificates.map(String).join('')
}

/**
 * Returns the usages that the certificate does not allow. A certificate without extended key usages allows all usages.
 */
export function missingUsages ({ keyUsage }: X509Certificate, usages: readonly Usage[]): Usage[] {
  // In Node.js, `keyUsage` contains the extended key usages.
  const ids = keyUsage as string[] | undefined
  return ids === undefined ? [] : usages.filter((usage) => !ids.includes(usageIds[usage]))
}

/** Returns true if one of the CAs signed the certificate, directly or through the intermediates. */
export function isSignedByOneOf (
  authorities: readonly X509Certificate[], certificate: X509Certificate, intermediates: readonly X509Certificate[]
): boolean {
  if (authorities.some((authority) => isSignedBy(certificate, authority))) return true
  return intermediates.some((intermediate) => isSignedBy(certificate, intermediate) &&
    isSignedByOneOf(authorities, intermediate, intermediates.filter((other) => other !== intermediate)))
}

function isSignedBy (certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.fingerprint256 === issuer.fingerprint256 ||
    (certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey))
}

/** Returns true if the list contains all issuers of the CA, up to a self-signed root. */
export function hasCompleteChain (authority: X509Certificate, authorities: readonly X509Certificate[]): boolean {
  return isSignedByOneOf(authorities.filter((other) => other.checkIssued(other)), authority, authorities)
}

/**
 * Returns each certificate whose issuer is missing from the chain. Ignores root certificates, because clients have
 * their own copies.
 */
export function chainEnds ([own, ...issuers]: readonly X509Certificate[]): X509Certificate[] {
  const intermediates = issuers.filter(({ issuer, subject }) => issuer !== subject)
  return [own!, ...intermediates].filter((certificate) => !intermediates.some((other) => (
    other !== certificate && certificate.issuer === other.subject && certificate.verify(other.publicKey))))
}

/**
 * Names a certificate in logs, metrics and messages. Returns the subject on one line: `CN=web, O=Example`. An
 * alternative name or the serial number replaces an empty subject (RFC 5280, section 4.1.2.6).
 */
export function subjectOf (certificate: X509Certificate): string {
  // Despite its type, an empty subject is undefined.
  const { subject = '' } = certificate
  if (subject !== '') return subject.split('\n').join(', ')
  return mainAltNameOf(certificate) ?? `serial number ${certificate.serialNumber}`
}

/** Returns the name of a client for rules and as an author, or null if its certificate has none. */
export function identityOf (certificate: X509Certificate): string | null {
  const { subject = '' } = certificate
  if (subject === '') return mainAltNameOf(certificate)
  return commonNameOf(certificate) ?? altNamesOf(certificate)[0] ?? null
}

/** Prefers the SPIFFE ID, because many workloads can share the host names before it. */
function mainAltNameOf (certificate: X509Certificate): string | null {
  const names = altNamesOf(certificate).filter((name) => !unreadableName.test(name))
  return names.find((name) => name.startsWith('URI:spiffe://')) ?? names[0] ?? null
}

/**
 * Returns the common name, or null if the subject has no common name or several. `toLegacyObject` would cost a tenth of
 * a handshake, and can crash the process: see fatal-curve.ts.
 */
export function commonNameOf ({ subject = '' }: X509Certificate): string | null {
  // Within a value, line breaks and plus signs are escaped (RFC 2253, section 2.4).
  const names = subject.split(/\n| \+ /).filter((attribute) => attribute.startsWith('CN='))
  if (names.length !== 1 || names[0] === 'CN=') return null
  return names[0]!.slice('CN='.length).replace(/\\([0-9A-F]{2}|.)/g, (_, escaped: string) => (
    escaped.length === 1 ? escaped : String.fromCharCode(parseInt(escaped, 16))))
}

/** Returns the subject alternative names with their types: `DNS:web.example`, `IP Address:127.0.0.1`, `URI:urn:a:b`. */
export function altNamesOf ({ subjectAltName = '' }: X509Certificate): string[] {
  // Node.js quotes names that contain special characters.
  return [...subjectAltName.matchAll(/([^:,"]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/gy)].map(([, kind, name = '']) => (
    `${kind}:${name.startsWith('"') ? JSON.parse(name) as string : name}`))
}

/** Returns the whole days until the certificate expires, or a negative number if it has expired. */
export function daysLeft ({ validTo }: X509Certificate, now = Date.now()): number {
  return Math.floor((Date.parse(validTo) - now) / 86_400_000)
}

export function formatDate (date: string): string {
  return new Date(date).toISOString().replace('.000Z', 'Z')
}
