import { setMaxListeners } from 'node:events'
import type { JWSHeaderParameters, JWTPayload } from 'jose'
import type { Credential } from '../credentials/principal.ts'
import { bearerOf, InvalidToken } from './claims.ts'
import { audiencesOf, Issuer, overlap, shown, type IssuerContext } from './issuer.ts'
import { jobCommitOf } from './job-commit.ts'
import { personOf } from './person.ts'
import { podIssuerName, podIssuerSetting, type PodIssuer } from './pod-issuer.ts'
import type { IssuerSettings } from './settings.ts'
import { appendedClaims, withoutAppendedClaims } from './userinfo.ts'

/** The clock of an issuer can be this far ahead. Expiry has no tolerance, because clients renew tokens early. */
const clockSkewSeconds = 60

/** A key that an issuer has withdrawn stays valid for at most this time, plus the interval of `refreshKeys`. */
const keysMaxAgeMs = 240_000

/** Approximate memory for verified tokens. It holds about 12,000 tokens of Kubernetes. */
const cacheBytesMax = 32 * 1024 * 1024

/** The latest time that a `Date` can hold. */
const timeMsMax = 8.64e15

const dayMs = 86_400_000

export interface VerifierOptions extends Omit<IssuerContext, 'closed'> {
  /** Returns the time of the cluster, in milliseconds since 1970. */
  now: () => number
  /** Returns true if the files of this node contain an identity. */
  isInFiles: (identity: string) => boolean
  podIssuer: PodIssuer | null
}

/** The token is no longer valid, but a new one from the same source may be. */
export class ExpiredToken extends InvalidToken {
  /** ISO 8601 */
  readonly expiredAt: string

  constructor (expiredAt: string) {
    super(`it expired at ${expiredAt}`)
    this.expiredAt = expiredAt
  }
}

/** Returns true if a bearer token has the form of a signed or unsigned JWT, with or without appended claims. */
export function isJwt (token: string): boolean {
  const header = /^([\w-]+)\.[\w-]+\.[\w-]*(~[\w-]+\.[\w-]+)?$/.exec(token)?.[1]
  // The JSON of the header can have white space anywhere (RFC 7515, section 3).
  return header !== undefined && Buffer.from(header, 'base64url').toString().trimStart().startsWith('{')
}

/** Verifies JWTs with the keys of all issuers, and remembers the results. */
export class JwtVerifier {
  readonly #options: VerifierOptions
  readonly #context: IssuerContext
  readonly #closing = new AbortController()
  #issuers = new Map<string, Issuer>()
  /** By token, oldest first. */
  readonly #cache = new Map<string, Credential>()
  #cacheBytes = 0

  constructor (options: VerifierOptions) {
    this.#options = options
    this.#context = { ...options, closed: this.#closing.signal }
    setMaxListeners(0, this.#closing.signal)
  }

  get now (): number {
    return this.#options.now()
  }

  /** By name, in alphabetical order. */
  get issuers (): ReadonlyMap<string, Issuer> {
    return this.#issuers
  }

  /** Replaces the stored issuers. An issuer whose tokens keep their meaning keeps its keys. */
  setIssuers (all: ReadonlyArray<readonly [string, IssuerSettings]>): void {
    const stored = all.map(([name, settings]) => {
      const old = this.#issuers.get(name)
      return old?.isStored === true && old.update(settings) ? old : new Issuer(name, settings, this.#context)
    })
    const issuers = [...stored, ...this.#podIssuerBeside(stored)].sort((a, b) => a.name < b.name ? -1 : 1)
    this.#issuers = new Map(issuers.map((issuer) => [issuer.name, issuer]))
  }

  /** A stored issuer has precedence, so that the setting changes the identity and the rights of no caller. */
  #podIssuerBeside (stored: Issuer[]): Issuer[] {
    const { podIssuer, log } = this.#options
    if (podIssuer === null) return []
    const rival = stored.find(({ name, settings }) => name === podIssuerName || overlap(settings, podIssuer.settings))
    if (rival !== undefined) {
      log.warn({ issuer: rival.name }, `${podIssuerSetting} ignored, a stored issuer has the same name or tokens`)
      return []
    }
    const old = this.#issuers.get(podIssuerName)
    if (old?.isStored === false) return [old]
    const issuer = new Issuer(podIssuerName, podIssuer.settings, this.#context, podIssuer)
    // No command sets this issuer and reports a failure, so the log reports it before the first pod logs in.
    void issuer.keyCache.refresh()
    return [issuer]
  }

  /** Loads keys that are missing or old. Call this regularly, so that the node has the keys before an outage. */
  async refreshKeys (): Promise<void> {
    const due = [...this.#issuers.values()].filter(({ keyCache: { loadedAt } }) => (
      Math.abs(Date.now() - (loadedAt?.getTime() ?? 0)) >= keysMaxAgeMs))
    await Promise.all(due.map(({ keyCache }) => keyCache.refresh()))
  }

  /** Returns the result of an earlier `verify` if it is still valid. */
  cached (token: string): Credential | null {
    const found = this.#cache.get(token)
    return found !== undefined && this.now < found.expiresAt && found.isValid() ? found : null
  }

  /** Call this regularly. A new token displaces only the oldest ones, and those can have the longest lifetime. */
  forgetEnded (): void {
    for (const token of this.#cache.keys()) if (this.cached(token) === null) this.#forget(token)
  }

  /** @throws InvalidToken, ExpiredToken; Problem ISSUER_UNAVAILABLE */
  async verify (token: string): Promise<Credential> {
    const { header, payload } = await decode(withoutAppendedClaims(token))
    try {
      const credential = await this.#credentialOf(token, header, payload)
      // The issuer can have changed during the wait.
      if (!credential.isValid()) return await this.verify(token)
      this.#remember(token, credential)
      return credential
    } catch (error) {
      if (error instanceof InvalidToken) error.claimed = { iss: shortened(payload.iss), sub: shortened(payload.sub) }
      throw error
    }
  }

  /** Ends all requests to issuers. */
  close (): void {
    this.#closing.abort()
  }

  async #credentialOf (token: string, header: JWSHeaderParameters, payload: JWTPayload): Promise<Credential> {
    // The claims come first, so that only a token that could be valid makes the node load keys.
    const issuer = this.#issuerOf(payload)
    const expiresAt = expiryOf(payload, this.now)
    const key = await issuer.signerOf(withoutAppendedClaims(token), header)
    const claims = { ...appendedClaims(token, issuer.settings.userinfoKey), ...payload }
    const bearer = bearerOf(issuer.name, issuer.settings, claims)
    const { identity } = bearer
    if (this.#options.isInFiles(identity)) throw new InvalidToken(`its identity ${shown(identity)} is also in the files of the node`)
    return {
      ...bearer,
      person: personOf(issuer.name, issuer.settings, bearer, claims),
      commit: jobCommitOf(payload),
      issuer: issuer.name,
      expiresAt,
      get grantsUntil () { return Math.min(expiresAt + issuer.settings.tokenDaysMax * dayMs, timeMsMax) },
      isValid: () => this.#issuers.get(issuer.name) === issuer && issuer.keyCache.keys.has(key),
    }
  }

  #issuerOf ({ iss, aud }: JWTPayload): Issuer {
    const issuers = [...this.#issuers.values()].filter(({ settings }) => settings.url === iss)
    if (issuers.length === 0) throw new InvalidToken(`its issuer ${shown(iss)} is unknown`)
    const audiences = [aud].flat()
    const matching = issuers.filter(({ settings }) => audiencesOf(settings).some((each) => audiences.includes(each)))
    const issuer = matching.find(({ isStored }) => isStored) ?? matching[0]
    if (issuer !== undefined) return issuer
    const { name, isStored, settings: { audience } } = issuers[0]!
    const fix = isStored ? '' : `. Mount a projected serviceAccountToken with the audience "${audience}"`
    throw new InvalidToken(`its audience ${shown(aud)} is wrong for the issuer "${name}"${fix}`)
  }

  #remember (token: string, verified: Credential): void {
    this.#forget(token)
    this.#cache.set(token, verified)
    this.#cacheBytes += bytesOf(token, verified)
    for (const [oldest, { expiresAt }] of this.#cache) {
      if (this.#cacheBytes <= cacheBytesMax && this.now < expiresAt) break
      this.#forget(oldest)
    }
  }

  #forget (token: string): void {
    const found = this.#cache.get(token)
    if (this.#cache.delete(token)) this.#cacheBytes -= bytesOf(token, found!)
  }
}

async function decode (token: string): Promise<{ header: JWSHeaderParameters, payload: JWTPayload }> {
  const { decodeJwt, decodeProtectedHeader } = await import('jose')
  let parts
  try {
    parts = { header: decodeProtectedHeader(token), payload: decodeJwt(token) }
  } catch {
    throw new InvalidToken('its header or its claims are malformed')
  }
  // An extension can change the meaning of the signed bytes (RFC 7515, section 4.1.11).
  if (parts.header.crit !== undefined) throw new InvalidToken('its header requires an extension ("crit")')
  return parts
}

/** Checks the times of a token. Returns its expiry in milliseconds since 1970. */
function expiryOf ({ exp, nbf = 0 }: JWTPayload, now: number): number {
  if (typeof exp !== 'number') throw new InvalidToken('it has no expiry (claim "exp")')
  if (typeof nbf !== 'number') throw new InvalidToken('its claim "nbf" is not a number')
  if (exp * 1000 <= now) throw new ExpiredToken(timeText(exp * 1000))
  if ((nbf - clockSkewSeconds) * 1000 > now) throw new InvalidToken(`it is not valid before ${timeText(nbf * 1000)}`)
  return Math.min(Math.floor(exp * 1000), timeMsMax)
}

function shortened (claim: unknown): string {
  return typeof claim === 'string' ? claim.slice(0, 200) : ''
}

function timeText (ms: number): string {
  return new Date(Math.max(0, Math.min(ms, timeMsMax))).toISOString()
}

function bytesOf (token: string, { subjects }: Credential): number {
  return subjects.reduce((bytes, { length }) => bytes + length + 64, token.length + 800)
}
