import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { createSecureContext } from 'node:tls'
import {
  formatDate, hasCompleteChain, isSignedByOneOf, missingUsages, parseCertificates, pemOf, subjectOf, type Usage,
} from './certificates.ts'
import { decodePem } from '../../formats/config/parse/decode-pem.ts'

/** The path of a file, and the name of the setting that contains this path. */
export interface NamedFile {
  setting: string
  path: string
}

/** The certificate files of one listener. */
export interface BundleFiles {
  cert: NamedFile
  key: NamedFile
  /** CA bundle for verifying the certificates of clients or peers. Null to request no certificates. */
  ca: NamedFile | null
  /** Extended key usages that the certificate must allow. */
  usages: readonly Usage[]
  /** True if all nodes use the same CA bundle. The certificate must then be signed by a CA in this bundle. */
  hasSharedCa: boolean
}

/** Valid and matching contents of the files, as PEM. */
export interface Bundle {
  cert: string
  key: string
  ca: string | null
  /** The certificate of this node, followed by the intermediates. */
  chain: readonly X509Certificate[]
  authorities: readonly X509Certificate[]
}

/** Each fault is a sentence with the setting, the file and the fix. */
export type LoadedBundle = { bundle: Bundle, faults: [] } | { bundle: null, faults: string[] }

/** Reads the files of a listener and checks everything that could make a TLS handshake fail. */
export async function loadBundle ({ cert, key, ca, usages, hasSharedCa }: BundleFiles): Promise<LoadedBundle> {
  const faults: string[] = []
  const [certText, keyText, caText] = await Promise.all([cert, key, ca].map((file) => (
    file === null ? null : read(file, faults))))
  const chain = certText == null ? null : certificatesOf(cert, certText, faults)
  const privateKey = keyText == null ? null : keyOf(key, keyText, faults)
  const authorities = ca === null || caText == null ? null : certificatesOf(ca, caText, faults)
  const [own, ...intermediates] = chain ?? []
  if (own !== undefined) faults.push(...certificateFaults(cert, own, usages))
  if (own !== undefined && privateKey !== null && !own.checkPrivateKey(privateKey)) {
    faults.push(intermediates.some((intermediate) => intermediate.checkPrivateKey(privateKey))
      ? `${cert.setting}: the certificate for the key in ${key.path} must come first in ${cert.path}; move it before the intermediates.`
      : `${key.setting}: the key in ${key.path} does not match the certificate in ${cert.path}; use the matching key, or create a new certificate and key.`)
  }
  if (ca !== null && authorities !== null) {
    faults.push(...authorityFaults(ca, authorities))
    if (hasSharedCa && own !== undefined && !isSignedByOneOf(authorities, own, intermediates)) {
      faults.push(`${cert.setting}: the certificate in ${cert.path} is not signed by a CA in ${ca.path} (${ca.setting}), so other nodes would reject it; ` +
        'add the CA, or add the intermediates after the certificate.')
    }
  }
  if (faults.length > 0) return { bundle: null, faults }
  const bundle = {
    cert: pemOf(chain!),
    key: privateKey!.export({ type: 'pkcs8', format: 'pem' }) as string,
    ca: authorities === null ? null : pemOf(authorities),
    chain: chain!,
    authorities: authorities ?? [],
  }
  try {
    createSecureContext({ cert: bundle.cert, key: bundle.key, ...(bundle.ca === null ? {} : { ca: bundle.ca }) })
  } catch (error) {
    const reason = reasonOf(error)
    const remedy = /too (small|weak)/.test(reason) ? 'create a stronger certificate' : 'create a new certificate, for example with changewell certs'
    return { bundle: null, faults: [`${cert.setting}: OpenSSL rejects the certificate in ${cert.path} (${reason}); ${remedy}.`] }
  }
  return { bundle, faults: [] }
}

async function read ({ setting, path }: NamedFile, faults: string[]): Promise<string | null> {
  try {
    return decodePem(await readFile(path))
  } catch (error) {
    faults.push(`${setting}: cannot read ${path} (${(error as NodeJS.ErrnoException).code}); check the setting and the file permissions.`)
    return null
  }
}

function certificatesOf ({ setting, path }: NamedFile, text: string, faults: string[]): X509Certificate[] | null {
  try {
    const found = parseCertificates(text)
    if (found.length > 0) return found
    faults.push(`${setting}: ${path} contains no certificate; it must contain a PEM certificate, which starts with -----BEGIN CERTIFICATE-----.`)
  } catch (error) {
    faults.push(`${setting}: ${path} contains an invalid certificate (${reasonOf(error)}); replace it.`)
  }
  return null
}

function keyOf ({ setting, path }: NamedFile, text: string, faults: string[]): KeyObject | null {
  try {
    return createPrivateKey(text)
  } catch (error) {
    faults.push(`${setting}: ${keyFault(path, text, error)}.`)
    return null
  }
}

function keyFault (path: string, text: string, error: unknown): string {
  if (text.includes('ENCRYPTED')) {
    return `the key in ${path} has a passphrase, which is not supported; remove the passphrase (openssl pkey -in ... -out ...) ` +
      'and make the new file readable only by the user that runs Changewell'
  }
  return text.includes(' PRIVATE KEY-----')
    ? `the private key in ${path} is damaged, truncated or of an unknown type (${reasonOf(error)}); replace it`
    : `${path} contains no private key; it must contain a PEM key, which starts with -----BEGIN PRIVATE KEY-----`
}

/** Returns the reason from an OpenSSL error: "bad end line" for "error:04800066:PEM routines::bad end line". */
function reasonOf (error: unknown): string {
  return (error as Error).message.replace(/^error:.*:/, '')
}

function certificateFaults ({ setting, path }: NamedFile, own: X509Certificate, usages: readonly Usage[]): string[] {
  const faults = validityFaults(`${setting}: the certificate in ${path}`, own)
  const missing = missingUsages(own, usages)
  if (missing.length === 0) return faults
  return [...faults, `${setting}: the certificate in ${path} lacks the extended key usage ${missing.join(' and ')}; create a certificate with ${usages.join(' and ')}.`]
}

/**
 * Allows expired CAs if at least one CA is valid, because the bundle contains the old and the new CA during a rotation.
 */
function authorityFaults ({ setting, path }: NamedFile, authorities: readonly X509Certificate[]): string[] {
  const notAuthorities = authorities.filter(({ ca }) => !ca).map((certificate) => (
    `${setting}: ${path} contains a certificate that is not a CA certificate (${subjectOf(certificate)}); remove it.`))
  // OpenSSL rejects a chain without a root certificate.
  const withoutIssuer = authorities.filter((authority) => authority.ca && !hasCompleteChain(authority, authorities))
  const incomplete = withoutIssuer.map((authority) => (
    `${setting}: ${path} contains the CA ${subjectOf(authority)} but not its issuer; add all issuers up to the root.`))
  const faults = [...notAuthorities, ...incomplete]
  const expired = authorities.map((certificate) => validityFaults(`${setting}: the CA certificate in ${path}`, certificate))
  return expired.every((faults) => faults.length > 0) ? [...faults, ...expired.flat()] : faults
}

function validityFaults (what: string, { validFrom, validTo }: X509Certificate): string[] {
  const now = Date.now()
  if (now > Date.parse(validTo)) return [`${what} expired on ${formatDate(validTo)}; renew it.`]
  if (now < Date.parse(validFrom)) return [`${what} is not valid until ${formatDate(validFrom)}; check the clock of this machine, or wait.`]
  return []
}
