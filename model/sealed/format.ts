/*
 * A sealed value is `{"$sealed": JWE}`, in the general JSON form of RFC 7516. This file only reads its public parts,
 * so it needs no key and no cryptography. All values are JSON text without white space between tokens.
 */

export const keyAlgorithm = 'ECDH-ES+A256KW'
export const contentAlgorithm = 'A256GCM'

export const recipientNamePattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/

/** A value opens only at the place that it was sealed for. It has no tenant, so descendants can inherit it. */
export interface SealedPlace {
  collection: string
  key: string
}

export interface Jwe {
  protected: string
  /** `kid` is the thumbprint of the public key (RFC 7638). */
  recipients: Array<{ header: { kid: string }, encrypted_key: string }>
  iv: string
  ciphertext: string
  tag: string
}

/** The public parts of a sealed value. Only opening it proves that they are unchanged. */
export interface Envelope extends SealedPlace {
  /** The names that the recipients had when the value was sealed. */
  names: string[]
  /** The ids of the keys that open the value. */
  keyIds: string[]
  jwe: Jwe
}

/** Stands for a secret in a message. */
export const hiddenText = '<hidden>'

const start = '{"$sealed":'
const base64url = /^[\w-]+$/

/** Returns true if a value claims to be sealed. It may still be damaged. Reads only the start of the value. */
export function isSealed (json: string | Uint8Array): boolean {
  if (typeof json === 'string') return json.startsWith(start)
  return json[2] === start.charCodeAt(2) && String.fromCharCode(...json.subarray(0, start.length)) === start
}

/** Returns true if a sealed value is a part of another value, where no reader opens it. Strings escape their quotes. */
export function hasSealedPart (json: string): boolean {
  return !isSealed(json) && json.includes(`${start}{`) && json.includes('"ciphertext":"')
}

/** Returns true if a string contains the text of a sealed value, as after a detour through an .env file. */
export function hasQuotedEnvelope (json: string): boolean {
  return !isSealed(json) && /\$sealed(?:\\{1,7}")?:/.test(json) && json.includes('ciphertext') && json.includes('encrypted_key')
}

/** Returns null unless the value is a complete envelope without other members. */
export function readEnvelope (json: string): Envelope | null {
  if (!isSealed(json)) return null
  try {
    const { $sealed: jwe, ...others } = JSON.parse(json)
    const { protected: header, recipients, iv, ciphertext, tag, ...unknown } = jwe
    const { enc, collection, key, names } = decodeHeader(header)
    const keyIds: string[] = recipients.map((recipient: Jwe['recipients'][number]) => recipient.header.kid)
    const isComplete = enc === contentAlgorithm && typeof collection === 'string' && typeof key === 'string' &&
      allMatch([iv, ciphertext, tag], base64url) && allMatch(keyIds, base64url) && allMatch(names, recipientNamePattern)
    const hasOtherMembers = Object.keys({ ...others, ...unknown }).length > 0
    return isComplete && !hasOtherMembers ? { collection, key, names, keyIds, jwe } : null
  } catch {
    return null
  }
}

function decodeHeader (text: string): { enc: unknown, collection: unknown, key: unknown, names: string[] } {
  const binary = atob(text.replaceAll('-', '+').replaceAll('_', '/'))
  return JSON.parse(new TextDecoder().decode(Uint8Array.from(binary, (character) => character.charCodeAt(0))))
}

function allMatch (list: unknown, pattern: RegExp): boolean {
  return Array.isArray(list) && list.length > 0 && list.every((item) => typeof item === 'string' && pattern.test(item))
}

export function isSealedFor (envelope: SealedPlace, { collection, key }: SealedPlace): boolean {
  return envelope.collection === collection && envelope.key === key
}

/**
 * Returns the text that people see instead of a value: `sealed for billing, offline` for a sealed value, and the JSON
 * text for all others. A damaged envelope is not hidden, because it can contain anything.
 */
export function shownValue (json: string): string {
  const envelope = readEnvelope(json)
  return envelope === null ? json : `sealed for ${envelope.names.join(', ')}`
}
