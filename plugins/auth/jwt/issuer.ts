import type { JsonWebKey } from 'node:crypto'
import type { FastifyBaseLogger } from 'fastify'
import type { JWK, JWSHeaderParameters } from 'jose'
import { Problem } from '../../../model/problem.ts'
import { InvalidToken } from './claims.ts'
import { Endpoints } from './endpoints.ts'
import { KeyCache } from './key-cache.ts'
import type { PodIssuer } from './pod-issuer.ts'
import type { IssuerSettings } from './settings.ts'

/** The type or curve of the key for each algorithm. Anyone who knows a public key could sign with `HS256`. */
const keyTypes = new Map([
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'].map((alg) => [alg, 'RSA'] as const),
  ['ES256', 'P-256'], ['ES384', 'P-384'], ['ES512', 'P-521'], ['EdDSA', 'Ed25519'], ['Ed25519', 'Ed25519'],
])

/** Settings that decide which tokens are valid, and who their callers are. */
const meaningFields = ['url', 'audience', 'clientId', 'nameClaim', 'groupsClaim', 'keysUrl', 'userinfoKey'] as const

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
  /** False for the issuer of pods, which comes from a setting of this node. */
  readonly isStored: boolean
  readonly #context: IssuerContext
  #settings: IssuerSettings

  constructor (name: string, settings: IssuerSettings, context: IssuerContext, podIssuer?: PodIssuer) {
    this.name = name
    this.isStored = podIssuer === undefined
    this.#settings = settings
    this.#context = context
    let lastFailure: string | null = null
    this.keyCache = new KeyCache({
      load: async () => podIssuer?.keys(context.closed) ?? this.#settings.keys ?? this.endpoints.keys(),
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
      // The key can be new, even if its id is not. Only a current key set shows that the token is wrong.
      if (!keyCache.isPausedAfterFailure) await keyCache.refresh()
      key = await this.#findSigner(token, alg, kid)
      if (key === null && keyCache.failure !== null) throw new Problem('ISSUER_UNAVAILABLE', { issuer: this.name, reason: keyCache.failure })
    }
    if (key !== null) return key
    const named = this.#keysNamed(kid)
    if (named.some((each) => fits(each, alg))) throw new InvalidToken('its signature is wrong')
    if (named.length > 0) throw new InvalidToken(`its algorithm ${alg} does not fit the key ${shown(kid)}`)
    throw new InvalidToken(`no key of the issuer "${this.name}" matches its signature${kid === undefined ? '' : ` (key id ${shown(kid)})`}`)
  }

  async #findSigner (token: string, alg: string, kid: string | undefined): Promise<JsonWebKey | null> {
    const { compactVerify } = await import('jose')
    const named = this.#keysNamed(kid)
    const candidates = named.length > 0 ? named : [...this.keyCache.keys].filter((key) => !kid || key.kid === undefined)
    for (const key of candidates.filter((each) => fits(each, alg))) {
      if (await compactVerify(token, key as JWK, { algorithms: [alg] }).then(() => true, () => false)) return key
    }
    return null
  }

  /** Several keys can have the same id (RFC 7517, section 4.5). */
  #keysNamed (kid: string | undefined): JsonWebKey[] {
    return [...this.keyCache.keys].filter((key) => kid !== undefined && key.kid === kid)
  }
}

function fits (key: JsonWebKey, alg: string): boolean {
  return (key.crv ?? key.kty) === keyTypes.get(alg) && (key.alg ?? alg) === alg
}

/** The audience of an ID token from a sign-in is the client id. */
export function audiencesOf ({ audience, clientId }: IssuerSettings): string[] {
  return clientId === undefined ? [audience] : [audience, clientId]
}

/** Returns true if the issuer and the audience of a token could select both settings. */
export function overlap (a: IssuerSettings, b: IssuerSettings): boolean {
  return a.url === b.url && audiencesOf(a).some((audience) => audiencesOf(b).includes(audience))
}

/** Returns a part of an unverified token as a short text for a message. */
export function shown (value: unknown): string {
  const texts = [value].flat().slice(0, 3).map((item) => typeof item === 'string' ? JSON.stringify(item.slice(0, 200)) : '(none)')
  return texts.join(', ') || '(none)'
}
