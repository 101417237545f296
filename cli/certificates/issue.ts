import {
  createPrivateKey, generateKeyPairSync, randomBytes, sign, X509Certificate, type KeyObject,
} from 'node:crypto'
import {
  BitString, fromBER, GeneralizedTime, Integer, ObjectIdentifier, OctetString, Sequence, Set, UTCTime, Utf8String,
  type AsnType,
} from 'asn1js'
import {
  authorityKeyIdentifier, basicConstraints, extendedKeyUsage, extensionIds, keyIdentifier, keyUsage, numbered,
  subjectAltName, subjectKeyIdentifier, type Usage,
} from './extensions.ts'

export interface CertificateRequest {
  commonName: string
  /** True for a CA certificate. */
  isAuthority?: boolean
  /** Host names, IP addresses, and URIs that begin with `urn:`. */
  names?: readonly string[]
  usages?: readonly Usage[]
  notBefore: Date
  notAfter: Date
}

/** A certificate and its private key, as PEM. */
export interface Issued {
  certificate: string
  key: string
}

const ecdsaWithSha256 = '1.2.840.10045.4.3.2'
const commonNameId = '2.5.4.3'

/**
 * Creates a P-256 key and its X.509 version 3 certificate (RFC 5280). Without a CA the certificate is self-signed.
 *
 * @throws {TypeError} when the key of the CA is not an elliptic-curve key or does not match its certificate
 */
export function issue (request: CertificateRequest, authority: Issued | null = null): Issued {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const spki = parsed(publicKey.export({ type: 'spki', format: 'der' }))
  const id = keyIdentifier(publicKeyOf(spki))
  const subject = nameOf(request.commonName)
  const signer = authority === null ? { name: subject, id, key: privateKey } : signerOf(authority)
  const { isAuthority = false, names = [], usages = [], notBefore, notAfter } = request
  const extensions = [
    basicConstraints(isAuthority),
    keyUsage(isAuthority),
    ...usages.length === 0 ? [] : [extendedKeyUsage(usages)],
    ...names.length === 0 ? [] : [subjectAltName(names)],
    subjectKeyIdentifier(id),
    ...signer.id === null ? [] : [authorityKeyIdentifier(signer.id)],
  ]
  const algorithm = new Sequence({ value: [new ObjectIdentifier({ value: ecdsaWithSha256 })] })
  const body = new Sequence({
    value: [
      numbered(0, new Integer({ value: 2 })),
      serialNumber(),
      algorithm,
      signer.name,
      new Sequence({ value: [timeOf(notBefore), timeOf(notAfter)] }),
      subject,
      spki,
      numbered(3, new Sequence({ value: extensions })),
    ],
  })
  const signature = sign('sha256', Buffer.from(body.toBER()), signer.key)
  const certificate = new Sequence({ value: [body, algorithm, new BitString({ valueHex: signature })] })
  return {
    certificate: new X509Certificate(Buffer.from(certificate.toBER())).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
  }
}

/** Extracts the name, key identifier and private key of a CA. */
function signerOf ({ certificate, key }: Issued): { name: AsnType, id: Buffer | null, key: KeyObject } {
  const x509 = new X509Certificate(certificate)
  const privateKey = createPrivateKey(key)
  if (privateKey.asymmetricKeyType !== 'ec') throw new TypeError('the CA key is not an elliptic-curve key')
  if (!x509.checkPrivateKey(privateKey)) throw new TypeError('the CA key does not match its certificate')
  const [body] = valuesOf(parsed(x509.raw))
  const fields = valuesOf(body!)
  const extensions = fields.find(({ idBlock }) => idBlock.tagClass === 3 && idBlock.tagNumber === 3)
  const list = extensions === undefined ? [] : valuesOf(valuesOf(extensions)[0]!)
  const found = list.map(valuesOf).find(([name]) => (
    name instanceof ObjectIdentifier && name.getValue() === extensionIds.subjectKeyIdentifier))
  const value = found?.at(-1)
  const id = value instanceof OctetString ? parsed(Buffer.from(value.getValue())) : null
  return {
    // The fields are: version, serial number, algorithm, issuer, validity, subject.
    name: fields[5]!,
    id: id instanceof OctetString ? Buffer.from(id.getValue()) : null,
    key: privateKey,
  }
}

function nameOf (commonName: string): AsnType {
  const value = [new ObjectIdentifier({ value: commonNameId }), new Utf8String({ value: commonName })]
  const attribute = new Sequence({ value })
  return new Sequence({ value: [new Set({ value: [attribute] })] })
}

/** A random positive number of 16 bytes. */
function serialNumber (): AsnType {
  const bytes = randomBytes(16)
  bytes[0] = (bytes[0]! & 0x3f) | 0x40
  return new Integer({ valueHex: bytes })
}

/** Dates from 2050 on require GeneralizedTime (RFC 5280, section 4.1.2.5). */
function timeOf (date: Date): AsnType {
  // UTCTime and GeneralizedTime have a resolution of one second.
  const valueDate = new Date(Math.floor(date.getTime() / 1000) * 1000)
  return date.getUTCFullYear() < 2050 ? new UTCTime({ valueDate }) : new GeneralizedTime({ valueDate })
}

function publicKeyOf (spki: AsnType): Buffer {
  const [, bits] = valuesOf(spki)
  if (!(bits instanceof BitString)) throw new TypeError('the public key is not a bit string')
  return Buffer.from(bits.valueBlock.valueHexView)
}

function parsed (der: Buffer): AsnType {
  const { offset, result } = fromBER(der)
  if (offset === -1) throw new TypeError(`invalid DER: ${result.error}`)
  return result
}

function valuesOf (block: AsnType): AsnType[] {
  const { value } = block.valueBlock as { value?: AsnType[] }
  return value ?? []
}
