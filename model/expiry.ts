import type { Operation, WriteDraft } from './types.ts'

/** Limits of keys that expire, and of leases. See docs/concepts/expiry.md. */

export const keyTtlSecondsMax = 365 * 86_400
export const leaseTtlSecondsMax = 86_400
export const leaseDescriptionCharactersMax = 200
export const leaseIdPattern = /^[0-9a-f]{16}$/

/*
 * The state machine checks the following limits, so a change needs a new cluster version. One write deletes the keys
 * of a lease, and each node has all leases and the names of their keys in memory.
 */
export const leaseKeysMax = 1000
export const leasesMax = 100_000
export const leasedKeysMax = 250_000

/* The state machine copies each value that a put keeps, so a small write can cause large changes. */
export const previousBytesMax = 64 * 1024
export const previousBytesPerWriteMax = 4 * 1024 * 1024

/** Returns true if the leader must add its expiry clock to a write. */
export function needsExpiryClock ({ then, else: otherwise }: WriteDraft): boolean {
  return then.some(hasTtl) || otherwise?.some(hasTtl) === true
}

function hasTtl ({ ttlSeconds }: Operation): boolean {
  return ttlSeconds !== undefined
}
