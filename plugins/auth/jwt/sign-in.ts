import { maxHeaderSize } from 'node:http'
import type * as OpenId from 'openid-client'
import { Problem } from '../../../model/problem.ts'
import { InvalidToken } from './claims.ts'
import { IssuerError } from './endpoints.ts'
import { shown, type Issuer } from './issuer.ts'
import type { IssuerSettings } from './settings.ts'
import type { JwtVerifier } from './verifier.ts'

/** The scopes for a name, an email address and a refresh token. */
const defaultScopes = ['profile', 'email', 'offline_access']

/** Anonymous callers start sign-ins, so their requests to issuers are limited. */
const runningMax = 32

const metadataMaxAgeMs = 60_000

/** The rest of the limit is for the URL and the other headers of a request. */
const tokenBytesMax = maxHeaderSize - 2048

/** The three ways to get a token. */
export type Proof =
  { callbackUrl: string, state: string, verifier: string } | { deviceCode: string } | { refreshToken: string }

export interface Session {
  /** The ID token. */
  token: string
  identity: string
  expiresInSeconds: number
  refreshToken?: string
}

/** The user has not yet confirmed a device. */
export interface Pending {
  /** True if the caller must ask less often (RFC 8628, section 3.5). */
  slowDown: boolean
}

export interface DeviceRequest {
  deviceCode: string
  userCode: string
  url: string
  intervalSeconds: number
  expiresInSeconds: number
}

type Step<Result> = (openId: typeof OpenId, client: OpenId.Configuration, issuer: Issuer) => Promise<Result>

/**
 * The OpenID Connect client for the console and the command line. The caller keeps all state of a sign-in, so each step
 * can use another node (docs/decisions/0110).
 *
 * All methods throw the problems ISSUER_NOT_FOUND, ISSUER_UNAVAILABLE, SIGN_IN_FAILED and TOO_MANY_ATTEMPTS.
 */
export class SignIn {
  readonly #verifier: JwtVerifier
  readonly #metadata = new WeakMap<IssuerSettings, { value: OpenId.ServerMetadata, loadedAt: number }>()
  #running = 0

  constructor (verifier: JwtVerifier) {
    this.#verifier = verifier
  }

  /** Names of the issuers at which people can sign in. */
  get issuerNames (): string[] {
    return [...this.#verifier.issuers.values()].filter(hasClient).map(({ name }) => name)
  }

  /** Starts the authorization code flow with PKCE (RFC 7636). The issuer checks `redirectUrl`. */
  authorize (name: string, redirectUrl: string): Promise<{ url: string, state: string, verifier: string }> {
    return this.#run(name, async (openId, client, issuer) => {
      const [state, verifier] = [openId.randomState(), openId.randomPKCECodeVerifier()]
      const { href } = openId.buildAuthorizationUrl(client, {
        redirect_uri: redirectUrl,
        scope: scopeOf(issuer, client),
        state,
        code_challenge: await openId.calculatePKCECodeChallenge(verifier),
        code_challenge_method: 'S256',
      })
      return { url: href, state, verifier }
    })
  }

  /** Starts the device flow (RFC 8628). */
  authorizeDevice (name: string): Promise<DeviceRequest> {
    return this.#run(name, async (openId, client, issuer) => {
      if (client.serverMetadata().device_authorization_endpoint === undefined) throw failed(name, 'it does not support the device flow')
      const started = await openId.initiateDeviceAuthorization(client, { scope: scopeOf(issuer, client) })
      return {
        deviceCode: started.device_code,
        userCode: started.user_code,
        url: started.verification_uri_complete ?? started.verification_uri,
        intervalSeconds: started.interval ?? 5,
        expiresInSeconds: started.expires_in,
      }
    })
  }

  /** Returns a token that this node has verified. The access token of the issuer never leaves the node. */
  finish (name: string, proof: Proof): Promise<Session | Pending> {
    return this.#run(name, async (openId, client) => {
      let granted: OpenId.TokenEndpointResponse
      try {
        granted = await grant(openId, client, proof)
      } catch (error) {
        const code = error instanceof openId.ResponseBodyError ? error.error : null
        if (code === 'authorization_pending' || code === 'slow_down') return { slowDown: code === 'slow_down' }
        throw error
      }
      const { id_token: token, refresh_token: refreshToken } = granted
      if (token === undefined) throw failed(name, 'it sent no ID token')
      if (token.length > tokenBytesMax) {
        throw failed(name, `its token has ${token.length} bytes, but at most ${tokenBytesMax} fit in a request. Let the issuer send only the groups that rules use`)
      }
      const { identity, expiresAt } = await this.#verifier.verify(token)
      const expiresInSeconds = Math.max(0, Math.floor((expiresAt - this.#verifier.now) / 1000))
      return { token, identity, expiresInSeconds, ...refreshToken !== undefined && { refreshToken } }
    })
  }

  /** Revokes a refresh token (RFC 7009). Returns false if the issuer does not support this. */
  revoke (name: string, refreshToken: string): Promise<boolean> {
    return this.#run(name, async (openId, client) => {
      if (client.serverMetadata().revocation_endpoint === undefined) return false
      await openId.tokenRevocation(client, refreshToken, { token_type_hint: 'refresh_token' })
      return true
    })
  }

  async #run<Result> (name: string, step: Step<Result>): Promise<Result> {
    const issuer = this.#verifier.issuers.get(name)
    if (issuer === undefined) throw new Problem('ISSUER_NOT_FOUND', { issuer: name })
    if (!hasClient(issuer)) throw failed(name, 'it has no client id')
    if (this.#running >= runningMax) throw new Problem('TOO_MANY_ATTEMPTS', { retryAfterSeconds: 1 })
    this.#running++
    try {
      const openId = await import('openid-client')
      return await step(openId, await this.#clientOf(openId, issuer), issuer)
    } catch (error) {
      throw problemOf(name, error as Error)
    } finally {
      this.#running--
    }
  }

  async #clientOf (openId: typeof OpenId, { settings, endpoints }: Issuer): Promise<OpenId.Configuration> {
    let metadata = this.#metadata.get(settings)
    if (metadata === undefined || performance.now() - metadata.loadedAt > metadataMaxAgeMs) {
      metadata = { value: await endpoints.metadata(), loadedAt: performance.now() }
      this.#metadata.set(settings, metadata)
    }
    const { url, clientId, clientSecret } = settings
    // The standard makes the first method the default.
    const usesBasic = metadata.value.token_endpoint_auth_methods_supported?.includes('client_secret_post') !== true
    const authenticate = usesBasic ? openId.ClientSecretBasic : openId.ClientSecretPost
    const client = new openId.Configuration(metadata.value, clientId!, {},
      clientSecret === undefined ? openId.None() : authenticate(clientSecret))
    client[openId.customFetch] = (address, { method, headers, body }) => (
      endpoints.send(address, { method, headers, body: body?.toString() }))
    // `checkSettings` allows this only for loopback addresses.
    if (url.startsWith('http:')) openId.allowInsecureRequests(client)
    return client
  }
}

function hasClient ({ settings }: Issuer): boolean {
  return settings.clientId !== undefined
}

/** Omits default scopes that the issuer does not list, because some issuers reject unknown scopes. */
function scopeOf ({ settings }: Issuer, client: OpenId.Configuration): string {
  const supported = client.serverMetadata().scopes_supported ?? defaultScopes
  return [...new Set(['openid', ...settings.scopes ?? defaultScopes.filter((scope) => supported.includes(scope))])].join(' ')
}

function grant (
  openId: typeof OpenId, client: OpenId.Configuration, proof: Proof
): Promise<OpenId.TokenEndpointResponse> {
  if ('refreshToken' in proof) return openId.refreshTokenGrant(client, proof.refreshToken)
  if ('deviceCode' in proof) {
    return openId.genericGrantRequest(client, 'urn:ietf:params:oauth:grant-type:device_code', { device_code: proof.deviceCode })
  }
  const { callbackUrl, state, verifier } = proof
  const checks = { expectedState: state, pkceCodeVerifier: verifier }
  return openId.authorizationCodeGrant(client, new URL(callbackUrl), checks)
}

function failed (issuer: string, reason: string): Problem {
  return new Problem('SIGN_IN_FAILED', { issuer, reason })
}

/** Separates an outage of the issuer, after which a refresh token is still valid, from a rejection. */
function problemOf (
  issuer: string, error: Error & { error?: string, error_description?: string, status?: number }
): Problem {
  if (error instanceof Problem) return error
  if (error instanceof InvalidToken) return failed(issuer, `the node rejects the token, because ${error.message}`)
  const { cause, error: code, error_description: description } = error
  const outage = [error, cause].find((each) => each instanceof IssuerError)?.message
  const isLimited = (cause instanceof Response ? cause : error).status === 429
  if (outage !== undefined || isLimited) return new Problem('ISSUER_UNAVAILABLE', { issuer, reason: outage ?? 'it limits the rate of requests' })
  if (code !== undefined) return failed(issuer, `it returned the error ${shown(code)}${description === undefined ? '' : ` (${shown(description)})`}`)
  return failed(issuer, cause instanceof Error ? cause.message : error.message)
}
