import type { Change } from '../../../model/api/responses.ts'
import { durationText } from './time.ts'

/** The fields of a value or a change that is not permanent. */
export type Expiry = { [Field in 'ttlSeconds' | 'expiresAt' | 'lease' | 'expired']?: Change[Field] | undefined }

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

/** Returns a note on a change, such as `expired` or `for 30m`, or undefined for an ordinary change. */
export function expiryNote ({ ttlSeconds, lease, expired }: Expiry, isDeletion: boolean): string | undefined {
  if (expired === true) return lease === undefined ? 'expired' : `lease ${lease} expired`
  if (lease !== undefined) return isDeletion ? `lease ${lease} revoked` : `with lease ${lease}`
  return ttlSeconds === undefined ? undefined : `for ${durationText(ttlSeconds)}`
}

/** Adds a note in parentheses, if there is one. */
export function withNote (text: string, note: string | undefined): string {
  return note === undefined ? text : `${text} (${note})`
}
