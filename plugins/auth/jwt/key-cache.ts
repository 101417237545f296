import type { JsonWebKey } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { IssuerError } from './endpoints.ts'
import { keyFault } from './settings.ts'

/** Minimum time between two loads. Anyone can cause a load, with a token that names an unknown key. */
export const loadPauseMs = 5000

export const keysMax = 100

export interface KeyCacheOptions {
  /** Returns the members of the key set. Throws IssuerError. */
  load: () => Promise<unknown[]>
  /** Called after each load. */
  onLoaded: (outcome: { failure: string | null, hasLostKeys: boolean }) => void
}

/** The public keys of one issuer. If a load fails, the previous keys stay in use. */
export class KeyCache {
  /** Time of the last successful load. */
  loadedAt: Date | null = null
  /** Reason why the last load failed, or null. */
  failure: string | null = null
  readonly #options: KeyCacheOptions
  /** The keys by their identity. An unchanged key keeps its object, because `jose` caches the imported key for it. */
  #keys = new Map<string, JsonWebKey>()
  #current = new Set<JsonWebKey>()
  #loading: Promise<void> | null = null
  #nextLoadAt = -Infinity

  constructor (options: KeyCacheOptions) {
    this.#options = options
  }

  get keys (): ReadonlySet<JsonWebKey> {
    return this.#current
  }

  /** True if the last load failed, and the next one is not yet allowed. */
  get isPausedAfterFailure (): boolean {
    return this.failure !== null && performance.now() < this.#nextLoadAt
  }

  /** Loads the keys as soon as the pause allows it. Concurrent calls share one load. Never rejects. */
  refresh (): Promise<void> {
    this.#loading ??= this.#load().finally(() => { this.#loading = null })
    return this.#loading
  }

  /** Allows the next load at once. */
  endPause (): void {
    this.#nextLoadAt = -Infinity
  }

  /** Returns true if a previous key is no longer in the set. */
  replace (keys: JsonWebKey[]): boolean {
    const previous = this.#keys
    this.#keys = new Map(keys.map((key) => [identityOf(key), previous.get(identityOf(key)) ?? { ...key }]))
    this.#current = new Set(this.#keys.values())
    return [...previous.values()].some((key) => !this.#current.has(key))
  }

  async #load (): Promise<void> {
    const pauseMs = this.#nextLoadAt - performance.now()
    if (pauseMs > 0) await sleep(pauseMs, null, { ref: false })
    let hasLostKeys = false
    try {
      const keys = (await this.#options.load()).slice(0, keysMax).filter(isSigningKey)
      if (keys.length === 0) throw new IssuerError('the key set has no public key for signatures')
      hasLostKeys = this.replace(keys)
      ;[this.loadedAt, this.failure] = [new Date(), null]
    } catch (error) {
      this.failure = (error as Error).message
    }
    this.#nextLoadAt = performance.now() + loadPauseMs
    this.#options.onLoaded({ failure: this.failure, hasLostKeys })
  }
}

function isSigningKey (key: unknown): key is JsonWebKey {
  return typeof key === 'object' && key !== null && (key as JsonWebKey).use !== 'enc' && keyFault(key as JsonWebKey) === null
}

/** Ignores the order of members, and members that can change while the key stays the same, such as certificates. */
function identityOf ({ kid, alg, kty, crv, n, e, x, y }: JsonWebKey): string {
  return JSON.stringify([kid, alg, kty, crv, n, e, x, y])
}
