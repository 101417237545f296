import { maxHeaderSize } from 'node:http'
import type * as OpenId from 'openid-client'
import { Problem } from '../../../model/problem.ts'
import { InvalidToken } from './claims.ts'
import { Client, type ClientError } from './client.ts'
import { offlineParameters, scopeOf } from './dialects.ts'
import { IssuerError } from './endpoints.ts'
import { shown, type Issuer } from './issuer.ts'
import type { IssuerSettings } from './settings.ts'
import { appendClaims, missingClaims } from './userinfo.ts'
import type { JwtVerifier } from './verifier.ts'

/** A device code with a PKCE verifier. Callers treat the whole text as the code. */
const codeWithVerifier = /^pkce\.([\w-]{43})\.(.+)$/s

/** These errors of OAuth do not end a login. */
const temporaryErrors = new Set(['temporarily_unavailable', 'server_error'])

/** The rest of the limit is for the URL and the other headers of a request. */
const tokenBytesMax = maxHeaderSize - 2048

/** The three ways to get a token. */
export type Proof =
  { callbackUrl: string, state: string, verifier: string } | { deviceCode: string } | { refreshToken: string }

export interface Session {
  /** The ID token, with the claims from the userinfo endpoint if the issuer has this setting. */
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

type Granted = OpenId.TokenEndpointResponse & OpenId.TokenEndpointResponseHelpers

/**
 * The steps of a sign-in for the console and the command line. The caller keeps all state of a sign-in, so each step
 * can use another node (docs/decisions/0110).
 *
 * All methods throw the problems ISSUER_NOT_FOUND, ISSUER_UNAVAILABLE and SIGN_IN_FAILED.
 */
export class SignIn {
  readonly #verifier: JwtVerifier
  readonly #clients = new WeakMap<IssuerSettings, Client>()

  constructor (verifier: JwtVerifier) {
    this.#verifier = verifier
  }

  /** Names of the issuers at which people can sign in. */
  get issuerNames (): string[] {
    return [...this.#verifier.issuers.values()].filter(hasClient).map(({ name }) => name)
  }

  /** Starts the authorization code flow with PKCE (RFC 7636). The issuer checks `redirectUrl`. */
  authorize (name: string, redirectUrl: string): Promise<{ url: string, state: string, verifier: string }> {
    return this.#run(name, async (client) => {
      const { openId, settings: { scopes } } = client
      const metadata = await client.metadata()
      const [state, verifier] = [openId.randomState(), openId.randomPKCECodeVerifier()]
      const parameters = {
        redirect_uri: redirectUrl,
        scope: scopeOf(metadata, scopes),
        state,
        ...offlineParameters(metadata, scopes),
        ...await challengeOf(client, verifier),
      }
      const { href } = openId.buildAuthorizationUrl(await client.withoutSecret(), parameters)
      return { url: href, state, verifier }
    })
  }

  /** Starts the device flow (RFC 8628). */
  authorizeDevice (name: string): Promise<DeviceRequest> {
    return this.#run(name, async (client) => {
      if ((await client.metadata()).device_authorization_endpoint === undefined) throw failed(name, 'it does not support the device flow')
      return startDevice(client).catch((error: ClientError) => {
        if (error.error !== 'invalid_request') throw error
        // PKCE is no part of this flow, but Keycloak requires it from a client that must use it in the browser.
        return startDevice(client, client.openId.randomPKCECodeVerifier())
      })
    })
  }

  /** Returns a token that this node has verified. The access token of the issuer never leaves the node. */
  finish (name: string, proof: Proof): Promise<Session | Pending> {
    return this.#run(name, async (client) => {
      let granted: Granted
      try {
        granted = await grant(client, proof)
      } catch (error) {
        const code = error instanceof client.openId.ResponseBodyError ? error.error : null
        if (code === 'authorization_pending' || code === 'slow_down') return { slowDown: code === 'slow_down' }
        throw error
      }
      const { id_token: idToken, refresh_token: refreshToken } = granted
      if (idToken === undefined) throw failed(name, 'it sent no ID token')
      const { userinfoKey } = client.settings
      const token = userinfoKey === undefined
        ? idToken
        : appendClaims(idToken, await userinfoOf(client, granted), userinfoKey)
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
    return this.#run(name, async (client) => {
      if ((await client.metadata()).revocation_endpoint === undefined) return false
      await client.call((configuration) => client.openId.tokenRevocation(configuration, refreshToken, { token_type_hint: 'refresh_token' }))
      return true
    })
  }

  async #run<Result> (name: string, step: (client: Client) => Promise<Result>): Promise<Result> {
    const issuer = this.#verifier.issuers.get(name)
    if (issuer === undefined) throw new Problem('ISSUER_NOT_FOUND', { issuer: name })
    if (!hasClient(issuer)) throw failed(name, 'it has no client id')
    try {
      return await step(await this.#clientOf(issuer))
    } catch (error) {
      throw problemOf(name, error as Error)
    }
  }

  async #clientOf ({ settings, endpoints }: Issuer): Promise<Client> {
    const openId = await import('openid-client')
    if (!this.#clients.has(settings)) this.#clients.set(settings, new Client(openId, settings, endpoints))
    return this.#clients.get(settings)!
  }
}

function hasClient ({ settings }: Issuer): boolean {
  return settings.clientId !== undefined
}

async function challengeOf ({ openId }: Client, verifier: string): Promise<Record<string, string>> {
  return { code_challenge: await openId.calculatePKCECodeChallenge(verifier), code_challenge_method: 'S256' }
}

/** @param verifier set to use PKCE */
async function startDevice (client: Client, verifier?: string): Promise<DeviceRequest> {
  const scope = scopeOf(await client.metadata(), client.settings.scopes)
  const parameters = { scope, ...verifier !== undefined && await challengeOf(client, verifier) }
  const started = await client.call((configuration) => (
    client.openId.initiateDeviceAuthorization(configuration, parameters)))
  return {
    deviceCode: verifier === undefined ? started.device_code : `pkce.${verifier}.${started.device_code}`,
    userCode: started.user_code,
    url: started.verification_uri_complete ?? started.verification_uri,
    intervalSeconds: started.interval ?? 5,
    expiresInSeconds: started.expires_in,
  }
}

function grant (client: Client, proof: Proof): Promise<Granted> {
  const { openId } = client
  if ('refreshToken' in proof) return refresh(client, proof.refreshToken)
  if ('deviceCode' in proof) {
    const [, verifier, code = proof.deviceCode] = codeWithVerifier.exec(proof.deviceCode) ?? []
    const parameters = { device_code: code, ...verifier !== undefined && { code_verifier: verifier } }
    return client.call((configuration) => openId.genericGrantRequest(configuration, 'urn:ietf:params:oauth:grant-type:device_code', parameters))
  }
  const { callbackUrl, state, verifier } = proof
  const checks = { expectedState: state, pkceCodeVerifier: verifier }
  return client.call((configuration) => openId.authorizationCodeGrant(configuration, new URL(callbackUrl), checks))
}

/** Repeats the scopes, because Okta otherwise omits the groups. */
async function refresh (client: Client, refreshToken: string): Promise<Granted> {
  const send = (parameters: Record<string, string>): Promise<Granted> => (
    client.call((configuration) => client.openId.refreshTokenGrant(configuration, refreshToken, parameters)))
  const scope = scopeOf(await client.metadata(), client.settings.scopes)
  return send({ scope }).catch((error: ClientError) => {
    // The login has fewer scopes: the user has declined one, or the settings have changed. Dex uses the second code.
    if (error.error === 'invalid_scope' || error.error === 'invalid_request') return send({})
    throw error
  })
}

/** Returns the claims that the ID token lacks. The library checks that the response is about the same user. */
async function userinfoOf (client: Client, granted: Granted): Promise<Record<string, unknown>> {
  const claims = granted.claims()!
  const userinfo = await client.openId.fetchUserInfo(await client.withoutSecret(), granted.access_token, claims.sub)
  return missingClaims(claims, userinfo, client.settings)
}

function failed (issuer: string, reason: string): Problem {
  return new Problem('SIGN_IN_FAILED', { issuer, reason })
}

/** Separates an outage of the issuer, after which a refresh token is still valid, from a rejection. */
function problemOf (issuer: string, error: ClientError): Problem {
  if (error instanceof Problem) return error
  if (error instanceof InvalidToken) return failed(issuer, `the node rejects the token, because ${error.message}`)
  const unavailable = (reason: string): Problem => new Problem('ISSUER_UNAVAILABLE', { issuer, reason })
  const { cause, error: code, error_description: description } = error
  const outage = [error, cause].find((each) => each instanceof IssuerError)
  if (outage !== undefined) return unavailable(outage.message)
  if ((cause instanceof Response ? cause : error).status === 429) return unavailable('it limits the rate of requests')
  if (code !== undefined) {
    const reason = `it returned the error ${shown(code)}${description === undefined ? '' : ` (${shown(description)})`}`
    return temporaryErrors.has(code) ? unavailable(reason) : failed(issuer, reason)
  }
  if (cause instanceof Response) return failed(issuer, `it returned an unexpected response with status ${cause.status}`)
  return failed(issuer, cause instanceof Error ? cause.message : error.message)
}
