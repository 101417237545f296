import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { exportJWK, type JWK } from 'jose'
// @ts-expect-error The package has no type declarations.
import Provider from 'oidc-provider'
import type { Page } from 'playwright-core'
import type { Test } from 'tap'
import { createKey } from './issuer.ts'

/**
 * A real OpenID provider on the loopback interface. Each name is an account, with the address `NAME@example.com` and
 * the group `payments`. A refresh token is valid once, and its second use ends the session.
 */
export class IdentityProvider {
  url = ''
  /** Lifetime of new ID tokens. */
  tokenSeconds = 3600
  /** While this is true, the provider closes each connection. */
  isDown = false
  /** Groups of all accounts. */
  groups = ['payments']
  /** The `grant_type` of each successful request for a token. */
  readonly grants: string[] = []
  readonly #redirectUrls: string[]
  #keys: JWK[] = []
  #provider: any
  #respond: RequestListener = () => {}
  /** Keeps sessions and tokens when a new key replaces the provider. */
  readonly #stored = new Map<string, any>()

  private constructor (redirectUrls: string[]) {
    this.#redirectUrls = redirectUrls
  }

  /** @param redirectUrls addresses of the console */
  static async start (t: Test, redirectUrls: string[]): Promise<IdentityProvider> {
    const provider = new IdentityProvider(redirectUrls)
    const server = createServer((request, response) => {
      if (provider.isDown) request.socket.destroy()
      else if (request.url!.startsWith('/interaction/')) provider.#interact(request, response).catch(t.threw)
      else provider.#respond(request, response)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => { server.close().closeAllConnections() })
    provider.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    await provider.rotateKey()
    return provider
  }

  /** The body for `PUT /issuers/{name}`. */
  get settings (): object {
    return { url: this.url, audience: 'changewell', clientId: 'changewell', clientSecret: 'client secret' }
  }

  /** Signs later tokens with a new key. */
  async rotateKey (): Promise<void> {
    const { privateKey, jwk } = await createKey('RS256')
    this.#keys = [{ ...await exportJWK(privateKey), ...jwk }, ...this.#keys]
    const page = (body: string): string => `<!doctype html><title>Provider</title>${body}`
    this.#provider = new Provider(this.url, {
      adapter: (kind: string) => this.#adapter(kind),
      jwks: { keys: this.#keys },
      cookies: { keys: ['cookie key'] },
      clients: [{
        client_id: 'changewell',
        client_secret: 'client secret',
        redirect_uris: this.#redirectUrls,
        grant_types: ['authorization_code', 'refresh_token', 'urn:ietf:params:oauth:grant-type:device_code'],
      }],
      claims: { email: ['email', 'email_verified'], profile: ['groups'] },
      conformIdTokenClaims: false,
      pkce: { required: () => true },
      rotateRefreshToken: true,
      findAccount: (_context: unknown, accountId: string) => ({
        accountId, claims: () => ({ sub: accountId, email: `${accountId}@example.com`, email_verified: true, groups: this.groups }),
      }),
      ttl: {
        IdToken: () => this.tokenSeconds,
        ...Object.fromEntries(['AccessToken', 'DeviceCode', 'Grant', 'Interaction', 'RefreshToken', 'Session'].map((kind) => [kind, 600])),
      },
      // The default pages load fonts from the internet.
      renderError: (context: any, error: object) => { context.body = JSON.stringify(error) },
      features: {
        devInteractions: { enabled: false },
        revocation: { enabled: true, allowedPolicy: () => true },
        deviceFlow: {
          enabled: true,
          userCodeInputSource: (context: any, form: string) => { context.body = page(form) },
          userCodeConfirmSource: (context: any, form: string) => {
            context.body = page(`${form}<button form="op.deviceConfirmForm">Confirm</button>` +
              '<button form="op.deviceConfirmForm" name="abort" value="yes">Deny</button>')
          },
          successSource: (context: any) => { context.body = page('The device is signed in.') },
        },
      },
    })
    this.#provider.on('grant.success', (context: any) => this.grants.push(context.oidc.params.grant_type))
    this.#respond = this.#provider.callback()
  }

  /** Ends the sessions of all browsers, and revokes all refresh tokens. */
  endSessions (): void {
    this.#stored.clear()
  }

  async #interact (request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.method === 'GET') {
      response.setHeader('content-type', 'text/html').end('<!doctype html><form method="post"><label>Account<input name="account"></label>' +
        '<button>Allow</button><button name="deny" value="yes">Deny</button></form>')
      return
    }
    const form = new URLSearchParams(await text(request))
    if (form.has('deny')) return this.#provider.interactionFinished(request, response, { error: 'access_denied' })
    const accountId = form.get('account')
    const grant = new this.#provider.Grant({ jti: randomUUID(), accountId, clientId: 'changewell' })
    grant.addOIDCScope('openid profile email offline_access')
    const result = { login: { accountId }, consent: { grantId: await grant.save() } }
    await this.#provider.interactionFinished(request, response, result)
  }

  #adapter (kind: string): object {
    const stored = this.#stored
    const having = (field: string, value: string) => [...stored].filter(([key, item]) => key.startsWith(`${kind} `) && item[field] === value)
    return {
      upsert: async (id: string, item: object) => stored.set(`${kind} ${id}`, item),
      find: async (id: string) => stored.get(`${kind} ${id}`),
      findByUid: async (uid: string) => having('uid', uid)[0]?.[1],
      findByUserCode: async (code: string) => having('userCode', code)[0]?.[1],
      consume: async (id: string) => { stored.get(`${kind} ${id}`).consumed = Date.now() / 1000 },
      destroy: async (id: string) => stored.delete(`${kind} ${id}`),
      revokeByGrantId: async (id: string) => { for (const [key] of having('grantId', id)) stored.delete(key) },
    }
  }
}

/** Fills in the sign-in page of the provider. */
export async function allow (page: Page, account: string): Promise<void> {
  await page.getByLabel('Account').fill(account)
  await page.getByRole('button', { name: 'Allow' }).click()
}
