import { createPublicKey, X509Certificate, type JsonWebKey } from 'node:crypto'
import { keyFault } from './settings.ts'

/**
 * Returns a member of a key set with only the fields that verification needs, or null if it cannot verify signatures.
 * Other fields, such as certificates, can change while the key stays the same.
 */
export function signingKeyOf (member: unknown): JsonWebKey | null {
  if (typeof member !== 'object' || member === null) return null
  const { kid, alg, use, key_ops: operations, x5c: chain, ...material } = member as JsonWebKey
  // Some issuers send an empty text for a missing field.
  if ((use || 'sig') !== 'sig') return null
  if (Array.isArray(operations) && !operations.includes('verify')) return null
  const hasNumbers = (material.n ?? material.x) !== undefined
  const key = hasNumbers ? material : keyOfCertificate(chain)
  if (key === null || keyFault(key) !== null) return null
  return {
    // The export removes padding and leading zeros.
    ...createPublicKey({ key, format: 'jwk' }).export({ format: 'jwk' }),
    ...kid ? { kid } : {},
    ...alg ? { alg } : {},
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
