/* The check of sealed values and secrets. Commands, plans, reviews and the console all use these rules. */
import { shortList } from '../../lib/amounts.ts'
import { hasQuotedEnvelope, hasSealedPart, isSealed, isSealedFor, readEnvelope, type SealedPlace } from './format.ts'
import { isRecipientKey, looksSecret } from './looks-secret.ts'

export type ValueFault = 'private-key' | 'opened' | 'nested' | 'quoted' | 'plain' | 'damaged' | 'moved' | RecipientFault['type']

export interface RecipientFault {
  /** No recipient can open the value, or only some of those who get it. */
  type: 'no-recipient' | 'missing-recipient'
  /** Names the missing recipients. */
  detail?: string
}

export interface TenantRecipient {
  name: string
  tenant: string
  keyId: string
}

/**
 * Finds the mistake that a value shows by itself. The values are JSON texts.
 *
 * @param replaced the own or inherited value before the write
 */
export function valueFaultOf (place: SealedPlace, json: string, replaced = ''): ValueFault | null {
  if (isSealed(json)) {
    const envelope = readEnvelope(json)
    if (envelope === null) return 'damaged'
    return isSealedFor(envelope, place) ? null : 'moved'
  }
  if (isRecipientKey(place.key, json)) return 'private-key'
  if (hasQuotedEnvelope(json)) return 'quoted'
  if (isSealed(replaced)) return 'opened'
  if (hasSealedPart(json)) return 'nested'
  return looksSecret(place.key, json) ? 'plain' : null
}

/** Returns the ids of the keys that open a value at a place, or null if it is plain, damaged or moved. */
export function openingKeyIds (place: SealedPlace, json: string): string[] | null {
  const envelope = readEnvelope(json)
  return envelope !== null && isSealedFor(envelope, place) ? envelope.keyIds : null
}

/** @param recipients the own and inherited recipients of all tenants that get the value */
export function recipientFaultOf (keyIds: string[], recipients: TenantRecipient[]): RecipientFault | null {
  const opening = new Set(keyIds)
  const missing = recipients.filter(({ keyId }) => !opening.has(keyId))
  if (missing.length === recipients.length) return { type: 'no-recipient' }
  const names = new Set(missing.map(({ name, tenant }) => `${name} of ${tenant}`))
  return names.size === 0 ? null : { type: 'missing-recipient', detail: shortList([...names]) }
}
