import type { JsonWebKey } from 'node:crypto'
import type { FastifyBaseLogger } from 'fastify'
import type { JWK, JWSHeaderParameters } from 'jose'
import { Problem } from '../../../model/problem.ts'
import { InvalidToken } from './claims.ts'
import { Endpoints } from './endpoints.ts'
import { KeyCache } from './key-cache.ts'
import type { IssuerSettings } from './settings.ts'

/** The type or curve of the key for each algorithm. Anyone who knows a public key could sign with `HS256`. */
const keyTypes = new Map([
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'].map((alg) => [alg, 'RSA'] as const),
  ['ES256', 'P-256'], ['ES384', 'P-384'], ['ES512', 'P-521'], ['EdDSA', 'Ed25519'], ['Ed25519', 'Ed25519'],
])

/** Settings that decide which tokens are valid, and who their callers are. */
const meaningFields = ['url', 'audience', 'clientId', 'nameClaim', 'groupsClaim', 'keysUrl'] as const

export interface IssuerContext {
  log: FastifyBaseLogger
  /** Aborts when the node closes. */
  closed: AbortSignal
  /** Called when tokens have become invalid, because the issuer no longer publishes their key. */
  onRevoked: () => void
}

/** One issuer of JWTs, with this node's copy of its keys. */
export class Issuer {
  readonly name: string
  readonly keyCache: KeyCache
  readonly #context: IssuerContext
  #settings: IssuerSettings

  constructor (name: string, settings: IssuerSettings, context: IssuerContext) {
    this.name = name
    this.#settings = settings
    this.#context = context
    let lastFailure: string | null = null
    this.keyCache = new KeyCache({
      load: async () => this.#settings.keys ?? this.endpoints.keys(),
      onLoaded ({ failure, hasLostKeys }) {
        if (context.closed.aborted) return
        if (failure === null && lastFailure !== null) context.log.info({ issuer: name }, 'issuer keys loaded')
        else if (failure !== lastFailure) context.log.warn({ issuer: name, reason: failure }, 'cannot load issuer keys, keeping the previous keys')
        lastFailure = failure
        if (hasLostKeys) context.onRevoked()
      },
    })
    this.update(settings)
  }

  get settings (): IssuerSettings {
    return this.#settings
  }

  get endpoints (): Endpoints {
    return new Endpoints(this.#settings, this.#context.closed)
  }

  /**
   * Applies settings that leave verified tokens valid, such as a new client secret or an additional key. Returns false
   * for other settings, which need a new `Issuer`.
   */
  update (settings: IssuerSettings): boolean {
    const old = this.#settings
    const hasSameSource = (old.keys === undefined) === (settings.keys === undefined)
    if (!hasSameSource || meaningFields.some((field) => old[field] !== settings[field])) return false
    if (old.ca !== settings.ca || old.keysToken !== settings.keysToken) this.keyCache.endPause()
    this.#settings = settings
    if (settings.keys !== undefined) this.keyCache.replace(settings.keys)
    return true
  }

  /**
   * Returns the key that has signed a token. Ignores the keys and URLs in its header (RFC 8725, section 3.10).
   *
   * @throws InvalidToken; Problem ISSUER_UNAVAILABLE if the key is unknown and the keys cannot be loaded
   */
  async signerOf (token: string, { alg = 'none', kid }: JWSHeaderParameters): Promise<JsonWebKey> {
    if (!keyTypes.has(alg)) throw new InvalidToken(`its algorithm ${shown(alg)} is not allowed. Sign it with a private key, for example with RS256`)
    const { keyCache } = this
    let key = await this.#findSigner(token, alg, kid)
    if (key === null && this.#settings.keys === undefined) {
      // The key can be new. Only a current key set shows that the token is wrong.
      if (!keyCache.isPausedAfterFailure) await keyCache.refresh()
      key = await this.#findSigner(token, alg, kid)
      if (key === null && keyCache.failure !== null) throw new Problem('ISSUER_UNAVAILABLE', { issuer: this.name, reason: keyCache.failure })
    }
    if (key !== null) return key
    throw new InvalidToken(`no key of the issuer "${this.name}" matches its signature${kid === undefined ? '' : ` (key id ${shown(kid)})`}`)
  }

  /** Returns null if a key that this node does not know can have signed the token. */
  async #findSigner (token: string, alg: string, kid: string | undefined): Promise<JsonWebKey | null> {
    const { compactVerify } = await import('jose')
    const all = [...this.keyCache.keys]
    const named = all.filter((key) => kid !== undefined && key.kid === kid)
    const candidates = (named.length > 0 ? named : all.filter((key) => kid === undefined || key.kid === undefined))
      .filter((key) => (key.crv ?? key.kty) === keyTypes.get(alg) && (key.alg ?? alg) === alg)
    for (const key of candidates) {
      if (await compactVerify(token, key as JWK, { algorithms: [alg] }).then(() => true, () => false)) return key
    }
    if (named.length === 0) return null
    throw new InvalidToken(candidates.length === 0 ? `its algorithm ${alg} does not fit the key ${shown(kid)}` : 'its signature is wrong')
  }
}

/** The audience of an ID token from a sign-in is the client id. */
export function audiencesOf ({ audience, clientId }: IssuerSettings): string[] {
  return clientId === undefined ? [audience] : [audience, clientId]
}

/** Returns a part of an unverified token as a short text for a message. */
export function shown (value: unknown): string {
  const texts = [value].flat().slice(0, 3).map((item) => typeof item === 'string' ? JSON.stringify(item.slice(0, 200)) : '(none)')
  return texts.join(', ') || '(none)'
}
