import { ChangewellError } from './error.ts'
import type { StoredValue } from './values.ts'

/** A JSON Web Encryption in the general JSON form (RFC 7516). */
export interface Jwe {
  protected: string
  recipients: Array<{ header: Record<string, unknown>, encrypted_key: string }>
  iv: string
  ciphertext: string
  tag: string
}

/** Decrypts a JWE with a private key. It must fail if the JWE was changed, as `generalDecrypt` of `jose` does. */
export type Decrypt = (jwe: Jwe) => Promise<{ plaintext: Uint8Array }>

/** Returns the plain value. The errors contain nothing of it, because programs report them. */
export async function openValue (
  { text, value }: StoredValue, { collection, key }: { collection: string, key: string }, decrypt: Decrypt | undefined
): Promise<unknown> {
  if (!text.startsWith('{"$sealed":')) return value
  const refusal = (reason: string, cause?: unknown): Error => new ChangewellError({
    code: 'UNSEAL_FAILED', message: `Cannot open the key ${JSON.stringify(key)}: ${reason}`, cause,
  })
  if (decrypt === undefined) throw refusal('it is sealed. Open the replica with the option "decrypt".')
  const jwe = (JSON.parse(text) as { $sealed: Jwe }).$sealed
  // The decryption proves that this header is unchanged.
  const header = parse(() => Buffer.from(jwe.protected, 'base64url')) as Record<string, unknown> | undefined
  if (header?.collection !== collection || header.key !== key) throw refusal('its value was not sealed for this collection and key.')
  let plaintext: Uint8Array
  try {
    plaintext = (await decrypt(jwe)).plaintext
  } catch (error) {
    throw refusal('its value is sealed for other recipients, or was changed.', error)
  }
  const opened = parse(() => plaintext)
  if (opened === undefined) throw refusal('its plain text is not JSON.')
  return opened
}

/** Returns undefined for invalid input. The error of `JSON.parse` would quote it. */
function parse (read: () => Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(read()))
  } catch {
    return undefined
  }
}
