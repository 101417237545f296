import { createHmac, randomBytes } from 'node:crypto'
import { verify } from '@node-rs/bcrypt'
import { limitTo, runBackgroundJob } from '../../../lib/pacing/thread-pool.ts'
import { identityFault, linesOf, type Parsed } from './parsing.ts'
import { BoundedMap } from '../../../lib/bounded-map.ts'

/** Bcrypt hashes by user name. */
export type Hashes = ReadonlyMap<string, string>

/** Maximum bcrypt cost. Verifying a hash with a higher cost takes seconds, which would allow denial of service. */
const costMax = 14

/** Time for which a verified password stays in the cache after its last use. */
const cacheMs = 5 * 60 * 1000

const cacheSizeMax = 10_000

/** Maximum number of concurrent bcrypt checks. More would only delay other background jobs. */
const runningMax = 2

/** Maximum number of bcrypt checks in the queue. */
const waitingMax = 100

/**
 * Verifies passwords with bcrypt, off the main thread. A check takes 50 ms or more, so valid passwords are cached. The
 * cache key is a keyed hash of the name, the password and the user's current bcrypt hash. After a password change, the
 * old password therefore matches no cache key. The cache contains no password in plain text.
 */
export class Passwords {
  readonly #hashes: () => Hashes
  readonly #secret = randomBytes(32)
  /** Expiry times of verified passwords, ordered by last use. */
  readonly #cache = new BoundedMap<string, number>(cacheSizeMax)
  readonly #pending = new Map<string, Promise<boolean>>()
  readonly #inTurn = limitTo(runningMax)

  /** @param hashes returns the current hashes */
  constructor (hashes: () => Hashes) {
    this.#hashes = hashes
  }

  /**
   * Returns true if the password is in the cache of valid passwords. Each call extends the time that the password stays
   * in the cache.
   */
  isCached (name: string, password: string): boolean {
    const hash = this.#hashes().get(name)
    if (hash === undefined) return false
    const key = this.#cacheKey(name, hash, password)
    const expiresAt = this.#cache.get(key)
    if (expiresAt === undefined) return false
    const now = performance.now()
    this.#cache.delete(key)
    if (expiresAt < now) return false
    this.#cache.set(key, now + cacheMs)
    return true
  }

  /**
   * Returns true if a check of the same name and password is in progress. Another call of `check` would then wait
   * for the result of the running check.
   */
  isPending (name: string, password: string): boolean {
    return this.#pending.has(this.#cacheKey(name, this.#hashes().get(name) ?? '', password))
  }

  get isQueueFull (): boolean {
    return this.#pending.size >= runningMax + waitingMax
  }

  check (name: string, password: string): Promise<boolean> {
    const hash = this.#hashes().get(name)
    const key = this.#cacheKey(name, hash ?? '', password)
    const result = this.#pending.get(key) ?? this.#inTurn(() => this.#verify(key, hash, password))
    this.#pending.set(key, result)
    return result
  }

  async #verify (key: string, hash: string | undefined, password: string): Promise<boolean> {
    try {
      const isValid = await runBackgroundJob(() => verify(password, hash ?? this.#dummyHash())) && hash !== undefined
      if (isValid) this.#cache.set(key, performance.now() + cacheMs)
      return isValid
    } finally {
      this.#pending.delete(key)
    }
  }

  /**
   * Returns a hash that matches no password. This hash has the same bcrypt cost as the first hash in the file. A
   * password check then takes the same time for unknown and known users, so the response time does not reveal which
   * users exist.
   */
  #dummyHash (): string {
    const [example = '$2b$10$'] = this.#hashes().values()
    return example.slice(0, '$2b$10$'.length) + '.'.repeat(53)
  }

  #cacheKey (name: string, hash: string, password: string): string {
    return createHmac('sha256', this.#secret).update(JSON.stringify([name, hash, password])).digest('base64')
  }
}

/** Parses a password file of Apache's `htpasswd -B`. Each line has the form `name:hash`, with a bcrypt hash. */
export function parseHtpasswd (text: string): Parsed<Hashes> {
  const value = new Map<string, string>()
  const faults: Parsed<Hashes>['faults'] = []
  for (const { line, content } of linesOf(text)) {
    const colon = content.indexOf(':')
    const [name, hash] = colon === -1 ? [content, ''] : [content.slice(0, colon), content.slice(colon + 1)]
    const reason = colon === -1 ? 'missing colon between name and hash' : identityFault(name) ?? hashFault(name, hash)
    if (reason !== null) faults.push({ line, reason })
    else if (value.has(name)) faults.push({ line, reason: `duplicate user ${JSON.stringify(name)}; remove one` })
    else value.set(name, hash)
  }
  // Reject an empty file, because another program may still be writing it. An empty file would lock out all users.
  if (value.size === 0 && faults.length === 0) faults.push({ line: 0, reason: 'the file contains no users; add one with htpasswd -B' })
  return { value, faults }
}

function hashFault (name: string, hash: string): string | null {
  const remedy = `recreate the entry of ${JSON.stringify(name)} with htpasswd -B`
  const [, cost] = /^\$2[aby]\$(0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}$/.exec(hash) ?? []
  if (cost === undefined) return `the hash is not a bcrypt hash; ${remedy}`
  if (Number(cost) <= costMax) return null
  return `the bcrypt cost is ${Number(cost)}, but the maximum is ${costMax}; ${remedy} and a lower -C`
}
