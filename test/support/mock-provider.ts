import { createHash, randomUUID } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { inSeconds, startIssuer, type TestIssuer } from './issuer.ts'

type Claims = Record<string, unknown>
type Answer = [status: number, body: object]

/** The ways in which real providers differ, according to their documentation and the reports of their users. */
export interface Baselines {
  /** Replaces fields of the discovery document. */
  metadata?: Claims
  /** The only place in which the provider accepts the secret. It does not decode the header. */
  secretPlace?: 'body' | 'header'
  /** Rejects a secret when a device login is renewed. */
  hasPublicDevices?: boolean
  needsDevicePkce?: boolean
  /** Name of the page in the response that starts the device flow. */
  pageField?: string
  /** Status of `authorization_pending`. */
  pendingStatus?: number
  /** Decides whether a browser gets a refresh token. By default, it needs the scope `offline_access`. */
  isOffline?: (query: URLSearchParams) => boolean
  /** Returns the claims of an ID token. A renewal has the scopes of its own request. */
  claims?: (scopes: string[]) => Claims
  userinfo?: Claims
  tokenSeconds?: number
}

interface Grant {
  scopes: string[]
  challenge: string | null
  isDevice: boolean
  isOffline: boolean
}

export const clientSecret = 'a-secret_for.tests~'

export const ann = { email: 'ann@example.com', email_verified: true, groups: ['payments'] }

/** An OpenID provider at which the user `ann` agrees to everything. A refresh token is valid once. */
export class MockProvider {
  readonly issuer: TestIssuer
  readonly habits: Baselines
  /** The forms of all requests to the token endpoint. */
  readonly tokenRequests: URLSearchParams[] = []
  /** While this is true, the user has not confirmed a device. */
  isPending = false
  /** Runs before the token endpoint. An answer replaces the normal one. */
  beforeToken: () => Promise<Answer | void> = async () => {}
  /** By code or refresh token. */
  readonly #grants = new Map<string, Grant>()

  private constructor (issuer: TestIssuer, habits: Baselines) {
    this.issuer = issuer
    this.habits = habits
  }

  static async start (t: Test, habits: Baselines = {}): Promise<MockProvider> {
    const issuer = await startIssuer(t)
    const provider = new MockProvider(issuer, habits)
    issuer.metadata = {
      authorization_endpoint: `${issuer.url}/authorize`,
      device_authorization_endpoint: `${issuer.url}/device`,
      token_endpoint: `${issuer.url}/token`,
      userinfo_endpoint: `${issuer.url}/userinfo`,
      revocation_endpoint: `${issuer.url}/revoke`,
      id_token_signing_alg_values_supported: ['ES256'],
      token_endpoint_auth_methods_supported: ['client_secret_basic', 'client_secret_post'],
      scopes_supported: ['openid', 'profile', 'email', 'groups', 'offline_access'],
      ...habits.metadata,
    }
    issuer.respond = async (request, response) => {
      const [status, body] = await provider.#answer(request)
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
    }
    return provider
  }

  /** The body for `PUT /issuers/{name}`. */
  get settings (): object {
    return { ...this.issuer.settings, clientId: 'changewell', clientSecret }
  }

  /** Returns the address to which the provider sends a browser that opens its sign-in page. */
  visit (page: string): string {
    const query = new URL(page).searchParams
    const { isOffline = () => scopesOf(query).includes('offline_access') } = this.habits
    const code = this.#add({ scopes: scopesOf(query), challenge: query.get('code_challenge'), isDevice: false, isOffline: isOffline(query) })
    return `${query.get('redirect_uri')}?code=${code}&state=${query.get('state')}`
  }

  async #answer (request: IncomingMessage): Promise<Answer> {
    const { url, headers: { authorization } } = request
    if (url === '/userinfo') return authorization === 'Bearer access' ? [200, { sub: 'ann', ...this.habits.userinfo }] : [401, {}]
    const form = new URLSearchParams(await text(request))
    if (url === '/token') this.tokenRequests.push(form)
    const refusal = this.#clientRefusal(form, authorization)
    if (refusal !== null) return [401, { error: 'invalid_client', error_description: refusal }]
    if (url === '/device') return this.#startDevice(form)
    if (url === '/revoke') return [200, { found: this.#grants.delete(form.get('token')!) }]
    return await this.beforeToken() ?? this.#token(form)
  }

  #clientRefusal (form: URLSearchParams, authorization: string | undefined): string | null {
    const { secretPlace = 'body', hasPublicDevices = false } = this.habits
    if (hasPublicDevices && this.#grants.get(form.get('refresh_token')!)?.isDevice === true) {
      return form.has('client_secret') || authorization !== undefined ? 'AADSTS700025: the client is public' : null
    }
    const isRight = secretPlace === 'body'
      ? form.get('client_secret') === clientSecret
      : authorization === `Basic ${btoa(`changewell:${clientSecret}`)}`
    return isRight ? null : `no valid secret in the ${secretPlace}`
  }

  #startDevice (form: URLSearchParams): Answer {
    const { needsDevicePkce = false, pageField = 'verification_uri' } = this.habits
    if (needsDevicePkce && form.get('code_challenge_method') !== 'S256') return [400, { error: 'invalid_request' }]
    const code = this.#add({ scopes: scopesOf(form), challenge: form.get('code_challenge'), isDevice: true, isOffline: true })
    return [200, { device_code: code, user_code: 'ABCD', [pageField]: `${this.issuer.url}/confirm`, expires_in: 600, interval: 1 }]
  }

  async #token (form: URLSearchParams): Promise<Answer> {
    const { pendingStatus = 400, claims = () => ann, tokenSeconds = 3600 } = this.habits
    if (this.isPending) return [pendingStatus, { error: 'authorization_pending' }]
    const code = form.get('code') ?? form.get('device_code') ?? form.get('refresh_token')!
    const grant = this.#grants.get(code)
    const challenge = createHash('sha256').update(form.get('code_verifier') ?? '').digest('base64url')
    if (grant === undefined || (grant.challenge ?? challenge) !== challenge) return [400, { error: 'invalid_grant' }]
    const scopes = form.has('refresh_token') ? scopesOf(form) : grant.scopes
    if (scopes.some((scope) => !grant.scopes.includes(scope))) return [400, { error: 'invalid_scope' }]
    this.#grants.delete(code)
    return [200, {
      token_type: 'Bearer',
      access_token: 'access',
      id_token: await this.issuer.sign({ iat: inSeconds(0), exp: inSeconds(tokenSeconds), ...claims(scopes) }),
      refresh_token: grant.isOffline ? this.#add({ ...grant, challenge: null }) : undefined,
    }]
  }

  #add (grant: Grant): string {
    const code = randomUUID()
    this.#grants.set(code, grant)
    return code
  }
}

function scopesOf (form: URLSearchParams): string[] {
  return form.get('scope')?.split(' ') ?? []
}
