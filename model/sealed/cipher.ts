/* Seals and opens values, in Node.js and in browsers. `jose` loads late, so other commands stay light. */
import { ExplainedError } from '../../lib/explained-error.ts'
import { contentAlgorithm, isSealedFor, keyAlgorithm, readEnvelope, type SealedPlace } from './format.ts'
import type { PrivateKey, PublicKey, Recipient } from './recipient.ts'

/** Spaces fill the plain text up to a multiple of this size, which hides the length of a password. */
const blockBytes = 64

/** Returns the thumbprint of a key (RFC 7638). A private key has the id of its public key. */
export async function keyIdOf (key: PublicKey): Promise<string> {
  const { calculateJwkThumbprint } = await import('jose/jwk/thumbprint')
  return await calculateJwkThumbprint({ ...key })
}

/**
 * Returns the JSON text of a sealed value. Each call has another result.
 *
 * @param json the JSON text of the plain value
 * @param recipients at least one; a key that appears twice counts once
 */
export async function seal (json: string, place: SealedPlace, recipients: readonly Recipient[]): Promise<string> {
  const { GeneralEncrypt } = await import('jose/jwe/general/encrypt')
  const byKeyId = new Map<string, Recipient>()
  for (const recipient of recipients) byKeyId.set(await keyIdOf(recipient.publicKey), recipient)
  const names = [...byKeyId.values()].map(({ name }) => name)
  // With one recipient, Nimbus finds `alg` only in the protected header.
  const header = { alg: keyAlgorithm, enc: contentAlgorithm, collection: place.collection, key: place.key, names }
  const encryption = new GeneralEncrypt(padded(json)).setProtectedHeader(header)
  for (const [kid, { publicKey }] of byKeyId) {
    encryption.addRecipient({ ...publicKey }).setUnprotectedHeader({ kid })
  }
  return JSON.stringify({ $sealed: await encryption.encrypt() })
}

function padded (json: string): Uint8Array {
  const text = new TextEncoder().encode(json)
  const blocks = new Uint8Array(Math.ceil(text.length / blockBytes) * blockBytes).fill(0x20)
  blocks.set(text)
  return blocks
}

/**
 * Returns the JSON text of the plain value.
 *
 * @throws ExplainedError with a reason that contains nothing of the plain value, because consumers report it
 */
export async function unseal (json: string, place: SealedPlace, keys: readonly PrivateKey[]): Promise<string> {
  const refusal = (reason: string): Error => new ExplainedError(`cannot open the key ${JSON.stringify(place.key)}: ${reason}`)
  const envelope = readEnvelope(json)
  if (envelope === null) throw refusal('its sealed value is damaged. Seal the value again.')
  if (!isSealedFor(envelope, place)) {
    throw refusal(`its value was sealed for the key ${JSON.stringify(envelope.key)} of the collection ` +
      `${JSON.stringify(envelope.collection)}. Seal the value again.`)
  }
  const { generalDecrypt } = await import('jose/jwe/general/decrypt')
  for (const key of keys) {
    const recipient = envelope.jwe.recipients[envelope.keyIds.indexOf(await keyIdOf(key))]
    if (recipient === undefined) continue
    try {
      const algorithms = { keyManagementAlgorithms: [keyAlgorithm], contentEncryptionAlgorithms: [contentAlgorithm] }
      const { plaintext } = await generalDecrypt({ ...envelope.jwe, recipients: [recipient] }, { ...key }, algorithms)
      const text = new TextDecoder('utf-8', { fatal: true }).decode(plaintext)
      JSON.parse(text)
      return text.trim()
    } catch {
      // The message of a JSON error would quote the plain value.
      throw refusal('its sealed value was changed or is damaged. Seal the value again.')
    }
  }
  throw refusal(`it is sealed for ${envelope.names.join(', ')}, but not for this private key. ` +
    'Use the key of one of these recipients. With that key, changewell reseal adds newer recipients.')
}
