import { ExplainedError } from '../../model/explained-error.ts'
import { defaultProfile, readProfile, saveProfile, withProfileLock, type Profile } from './profile.ts'

/** A token is renewed this long before its expiry, so that it lasts for a request. */
const renewalMarginMs = 60_000

/** The response of `POST /auth/sso/{issuer}/token`. */
export interface Granted {
  token: string
  expiresInSeconds: number
  refreshToken?: string
}

/** Sends a POST request without credentials to the nodes of the profile, and returns the body of the response. */
export type AnonymousPost = (urls: string, path: string, body: object) => Promise<unknown>

/** The stored token cannot be renewed. Only a new login helps. */
export class SignedOutError extends ExplainedError {}

/** Returns the fields of a profile for a token from single sign-on. */
export function sessionOf (issuer: string, { token, expiresInSeconds, refreshToken }: Granted): Omit<Profile, 'url'> {
  // The clock of this machine can differ from the clock of the issuer.
  const expiresAt = new Date(Date.now() + expiresInSeconds * 1000).toISOString()
  return { issuer, token, expiresAt, ...refreshToken !== undefined && { refreshToken } }
}

/** The expiring token of a profile. All running commands share it through the file. */
export class Session {
  readonly #name: string
  #profile: Profile

  constructor (name: string, profile: Profile) {
    this.#name = name
    this.#profile = profile
  }

  /**
   * Returns the token, and renews it first if it expires soon.
   *
   * @throws SignedOutError; ExplainedError if the token has expired, and the cluster or the issuer is unavailable
   */
  async token (post: AnonymousPost): Promise<string> {
    if (this.#remainingMs > renewalMarginMs) return this.#profile.token!
    try {
      // An issuer can end the session if two commands use the same refresh token (RFC 9700, section 4.14.2).
      await withProfileLock(this.#name, () => this.#renew(post))
    } catch (error) {
      if (this.#remainingMs <= 0) throw error
    }
    return this.#profile.token!
  }

  get #remainingMs (): number {
    const { expiresAt } = this.#profile
    return expiresAt === undefined ? Infinity : Date.parse(expiresAt) - Date.now()
  }

  async #renew (post: AnonymousPost): Promise<void> {
    const stored = await readProfile(this.#name)
    if (stored?.url !== this.#profile.url || stored.token === undefined) throw this.#signedOut('you have logged out')
    this.#profile = stored
    // Another command may have renewed the token.
    if (this.#remainingMs > renewalMarginMs) return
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
