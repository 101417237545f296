import { createPublicKey, X509Certificate, type JsonWebKey } from 'node:crypto'
import { keyFault } from './settings.ts'

/**
 * Returns a member of a key set with only the fields that verification needs, or null if it cannot verify signatures.
 * Other fields, such as certificates, can change while the key stays the same.
 */
export function signingKeyOf (member: unknown): JsonWebKey | null {
  if (typeof member !== 'object' || member === null) return null
  // Some issuers send null, an empty text or an empty list for a missing field.
  const fields = Object.entries(member).filter(([, value]) => value !== null && value?.length !== 0)
  const { kid, alg, use = 'sig', key_ops: operations, x5c: chain, ...material } = Object.fromEntries(fields) as JsonWebKey
  if (use !== 'sig') return null
  if (Array.isArray(operations) && !operations.includes('verify')) return null
  const hasNumbers = (material.n ?? material.x) !== undefined
  const key = hasNumbers ? material : keyOfCertificate(chain)
  if (key === null || keyFault(key) !== null) return null
  return {
    // The export removes padding and leading zeros.
    ...createPublicKey({ key, format: 'jwk' }).export({ format: 'jwk' }),
    ...kid ? { kid } : {},
    // One algorithm has these two names (RFC 9864), and a token can use the other one.
    ...alg && !(key.crv === 'Ed25519' && (alg === 'EdDSA' || alg === 'Ed25519')) ? { alg } : {},
  }
}

/** The connection to the issuer proves the origin of the key, so the chain and its dates do not matter. */
function keyOfCertificate (chain: unknown): JsonWebKey | null {
  if (!Array.isArray(chain) || typeof chain[0] !== 'string') return null
  try {
    return new X509Certificate(Buffer.from(chain[0], 'base64')).publicKey.export({ format: 'jwk' })
  } catch {
    return null
  }
}
