import type { JsonWebKey } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { IssuerError } from './endpoints.ts'
import { signingKeyOf } from './signing-key.ts'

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

  /** Uses fixed keys. */
  replace (members: unknown[]): void {
    this.#use(signingKeysOf(members))
  }

  /** Returns true if a previous key is no longer in the set. */
  #use (keys: JsonWebKey[]): boolean {
    const previous = this.#keys
    this.#keys = new Map(keys.map((key) => [identityOf(key), previous.get(identityOf(key)) ?? key]))
    this.#current = new Set(this.#keys.values())
    return [...previous.values()].some((key) => !this.#current.has(key))
  }

  async #load (): Promise<void> {
    const pauseMs = this.#nextLoadAt - performance.now()
    if (pauseMs > 0) await sleep(pauseMs, null, { ref: false })
    let hasLostKeys = false
    try {
      const keys = signingKeysOf(await this.#options.load())
      if (keys.length === 0) throw new IssuerError('the key set has no public key for signatures')
      hasLostKeys = this.#use(keys)
      ;[this.loadedAt, this.failure] = [new Date(), null]
    } catch (error) {
      this.failure = (error as Error).message
    }
    this.#nextLoadAt = performance.now() + loadPauseMs
    this.#options.onLoaded({ failure: this.failure, hasLostKeys })
  }
}

function signingKeysOf (members: unknown[]): JsonWebKey[] {
  return members.slice(0, keysMax).map(signingKeyOf).filter((key) => key !== null)
}

function identityOf ({ kid, alg, kty, crv, n, e, x, y }: JsonWebKey): string {
  return JSON.stringify([kid, alg, kty, crv, n, e, x, y])
}
