import { BoundedMap } from '../../../lib/bounded-map.ts'

/** Maximum number of buckets. This number of buckets uses about one megabyte of memory. */
const bucketCountMax = 10_000

interface Bucket {
  failures: number
  updatedAt: number
}

/**
 * Limits failed authentication attempts with one leaky bucket for each client network or user name. A bucket leaks
 * `max` failures per minute. When there are too many buckets, the limiter drops the bucket whose last failure is the
 * oldest.
 */
export class FailureLimiter {
  readonly #max: number
  readonly #now: () => number
  readonly #buckets = new BoundedMap<string, Bucket>(bucketCountMax)

  /**
   * @param max failures allowed in a burst, and per minute
   * @param now monotonic clock in milliseconds
   */
  constructor (max: number, now: () => number = () => performance.now()) {
    this.#max = max
    this.#now = now
  }

  get size (): number {
    return this.#buckets.size
  }

  /** Returns the seconds until the next attempt is allowed, or 0. */
  waitSeconds (key: string): number {
    const excess = this.#failures(key) + 1 - this.#max
    return excess <= 0 ? 0 : Math.max(1, Math.ceil(excess * 60 / this.#max))
  }

  /** Counts a failure. Call this before a slow check, so that concurrent attempts are limited too. */
  add (key: string): void {
    const failures = this.#failures(key) + 1
    this.#buckets.set(key, { failures, updatedAt: this.#now() })
  }

  /** Reverts one call of `add`. Call this if the credentials are valid. */
  undo (key: string): void {
    const bucket = this.#buckets.get(key)
    if (bucket !== undefined) bucket.failures = Math.max(0, bucket.failures - 1)
  }

  #failures (key: string): number {
    const bucket = this.#buckets.get(key)
    if (bucket === undefined) return 0
    return Math.max(0, bucket.failures - (this.#now() - bucket.updatedAt) / 60_000 * this.#max)
  }
}

/**
 * Returns the part of an IP address that identifies one client: the whole IPv4 address, or the /64 network of an IPv6
 * address. An IPv6 client can use any address in its network.
 */
export function clientNetwork (ip: string): string {
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(ip)?.[1]
  if (mapped !== undefined) return mapped
  if (!ip.includes(':')) return ip
  const [head = '', tail] = ip.split('::')
  const groups = head === '' ? [] : head.split(':')
  if (tail !== undefined) {
    const tailGroups = tail === '' ? [] : tail.split(':')
    while (groups.length + tailGroups.length < 8) groups.push('0')
    groups.push(...tailGroups)
  }
  return groups.slice(0, 4).map((group) => parseInt(group, 16).toString(16)).join(':')
}
