/** Tells when the server deletes a key. A permanent key has none of these members. */
export interface Expiry {
  /** The time to live with which the key was written. */
  readonly ttlSeconds?: number
  /** The key is not deleted before this time, in milliseconds since 1970. */
  readonly expiresAt?: number
  /** The id of the lease with which the key ends. */
  readonly lease?: string
}

/** The members of `Expiry` in a response. */
export interface ExpiryFields {
  ttlSeconds?: number
  expiresAt?: string
  lease?: string
}

/** Returns undefined for a permanent key. */
export function expiryOf ({ ttlSeconds, expiresAt, lease }: ExpiryFields): Expiry | undefined {
  if (lease !== undefined) return { lease }
  return expiresAt === undefined ? undefined : { ttlSeconds: ttlSeconds!, expiresAt: Date.parse(expiresAt) }
}
