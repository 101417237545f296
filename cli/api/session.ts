import { setTimeout as sleep } from 'node:timers/promises'
import type { Granted } from '../../presentation/responses.ts'
import { ExplainedError } from '../../lib/explained-error.ts'
import { defaultProfile, readProfile, saveProfile, withProfileLock, type Profile } from './profile.ts'

/** A token is renewed this long before its expiry, or after half of its lifetime if that is later. */
const renewalMarginMs = 60_000

/** A token with less time may expire before its request arrives, so the request waits for the renewal. */
const requestMs = 2000

/** The first request of a command waits this long for a renewal, so that a short command rarely ends during one. */
const firstWaitMs = 1000

/** Pause after a failed renewal, while the token is still valid. */
const retryPauseMs = 5000

/** Sends a POST request without credentials to the nodes of the profile, and returns the body of the response. */
export type AnonymousPost = (urls: string, path: string, body: object) => Promise<unknown>

/** The stored token cannot be renewed. Only a new login helps. */
export class SignedOutError extends ExplainedError {}

/** Returns the fields of a profile for a token from single sign-on. */
export function sessionOf (issuer: string, { token, expiresInSeconds, refreshToken }: Granted): Omit<Profile, 'url'> {
  // The clock of this machine can differ from the clock of the issuer.
  const lifetimeMs = expiresInSeconds * 1000
  const after = (ms: number): string => new Date(Date.now() + ms).toISOString()
  return {
    issuer,
    token,
    expiresAt: after(lifetimeMs),
    renewAt: after(Math.max(lifetimeMs / 2, lifetimeMs - renewalMarginMs)),
    ...refreshToken !== undefined && { refreshToken },
  }
}

/** The expiring token of a profile. All running commands share it through the file. */
export class Session {
  readonly #name: string
  #profile: Profile
  #renewal: Promise<void> | null = null
  #nextAttemptAt = -Infinity
  #isFirstCall = true

  constructor (name: string, profile: Profile) {
    this.#name = name
    this.#profile = profile
  }

  /**
   * Returns the token. Renews it in the background if it expires soon, so that a slow issuer cannot delay a request,
   * such as the renewal of a lease.
   *
   * @param isUpload true to wait for that renewal, because the token must last until the end of the request
   * @throws SignedOutError; ExplainedError if the token has expired, and the cluster or the issuer is unavailable
   */
  async token (post: AnonymousPost, isUpload = false): Promise<string> {
    const isFirstCall = this.#isFirstCall
    this.#isFirstCall = false
    if (this.#remainingMs <= requestMs) {
      await this.#renewOnce(post).catch((error: unknown) => { if (this.#remainingMs <= 0) throw error })
    } else if (this.#isDue && performance.now() >= this.#nextAttemptAt) {
      const renewal = this.#renewOnce(post).catch(() => { this.#nextAttemptAt = performance.now() + retryPauseMs })
      if (isUpload) await renewal
      else if (isFirstCall) await Promise.race([renewal, sleep(firstWaitMs, null, { ref: false })])
    }
    return this.#profile.token!
  }

  get #remainingMs (): number {
    const { expiresAt } = this.#profile
    return expiresAt === undefined ? Infinity : Date.parse(expiresAt) - Date.now()
  }

  get #isDue (): boolean {
    const { renewAt } = this.#profile
    if (renewAt === undefined) return this.#remainingMs <= renewalMarginMs
    return this.#remainingMs <= requestMs || Date.parse(renewAt) <= Date.now()
  }

  /** An issuer can end the session after a second use of a refresh token (RFC 9700, section 4.14.2). */
  #renewOnce (post: AnonymousPost): Promise<void> {
    this.#renewal ??= withProfileLock(this.#name, () => this.#renew(post)).finally(() => { this.#renewal = null })
    return this.#renewal
  }

  async #renew (post: AnonymousPost): Promise<void> {
    const stored = await readProfile(this.#name)
    if (stored?.url !== this.#profile.url || stored.token === undefined) throw this.#signedOut('you have logged out')
    this.#profile = stored
    // Another command may have renewed the token.
    if (!this.#isDue) return
    const { url, issuer, refreshToken } = stored
    if (issuer === undefined || refreshToken === undefined) throw this.#signedOut('your login has expired')
    let granted
    try {
      granted = await post(url, `/auth/sso/${encodeURIComponent(issuer)}/token`, { refreshToken }) as Granted
    } catch (error) {
      const { code, problem } = error as { code?: string, problem?: { reason?: string } }
      if (code === 'ISSUER_NOT_FOUND') throw this.#signedOut(`the cluster no longer accepts the issuer ${issuer}`)
      if (code === 'SIGN_IN_FAILED') throw this.#signedOut(`the issuer ${issuer} did not renew your login: ${problem?.reason}`)
      throw error
    }
    this.#profile = { ...stored, ...sessionOf(issuer, granted) }
    await saveProfile(this.#name, this.#profile)
  }

  #signedOut (reason: string): SignedOutError {
    const { url, issuer } = this.#profile
    const flags = `${issuer === undefined ? '' : ' --sso'}${this.#name === defaultProfile ? '' : ` --profile ${this.#name}`}`
    return new SignedOutError(`${reason}. To log in again, run: changewell login ${url}${flags}`)
  }
}
