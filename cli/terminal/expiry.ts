import type { Change } from '../../presentation/responses.ts'
import { inLine } from './guard.ts'
import { durationText } from './time.ts'

/** The fields of a value or a change that is not permanent. */
export type Expiry = { [Field in 'ttlSeconds' | 'expiresAt' | 'previousJson' | 'lease' | 'expired']?: Change[Field] | undefined }

const previousCharactersMax = 200

export function isTemporary ({ ttlSeconds, lease }: Expiry): boolean {
  return ttlSeconds !== undefined || lease !== undefined
}

/** Says when a value ends: `in 29m 58s`, `with lease 5f0c…`, or nothing for a permanent value. */
export function endText ({ expiresAt, lease }: Expiry, now = Date.now()): string {
  if (lease !== undefined) return `with lease ${lease}`
  if (expiresAt === undefined) return ''
  const seconds = Math.floor((Date.parse(expiresAt) - now) / 1000)
  // After an outage of the whole cluster, a key can outlive its time.
  return seconds > 0 ? `in ${durationText(seconds)}` : 'soon'
}

/** Returns a sentence, after a space, about the value that returns. Returns nothing if the key is deleted. */
export function returnText ({ previousJson }: Expiry): string {
  if (previousJson === undefined) return ''
  if (previousJson.length > previousCharactersMax) return ' Then the permanent value returns. To print it, add --json.'
  return ` Then the permanent value returns: ${inLine(previousJson)}`
}

/** Returns a note on a change, such as `expired` or `for 30m`, or undefined for an ordinary change. */
export function expiryNote (
  change: Expiry & { keepPrevious?: boolean | undefined }, isDeletion: boolean
): string | undefined {
  const { ttlSeconds, previousJson, keepPrevious, lease, expired } = change
  if (expired === true) return lease === undefined ? 'expired' : `lease ${lease} expired`
  if (lease !== undefined) return isDeletion ? `lease ${lease} revoked` : `with lease ${lease}`
  if (ttlSeconds === undefined) return undefined
  const returns = previousJson !== undefined || keepPrevious === true
  return `for ${durationText(ttlSeconds)}${returns ? ', then the permanent value' : ''}`
}

/** Adds a note in parentheses, if there is one. */
export function withNote (text: string, note: string | undefined): string {
  return note === undefined ? text : `${text} (${note})`
}
