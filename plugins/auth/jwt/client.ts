import type * as OpenId from 'openid-client'
import { standardDeviceResponse } from './dialects.ts'
import type { Endpoints } from './endpoints.ts'
import type { IssuerSettings } from './settings.ts'

const metadataMaxAgeMs = 60_000

/** The ways to send the client secret (RFC 6749, section 2.3.1). */
type SecretPlace = 'body' | 'header' | 'nowhere'

/** An error of `openid-client`. It has `error` if the issuer has sent an error of OAuth. */
export type ClientError = Error & { error?: string, error_description?: string, status?: number }

/** The OpenID Connect client for one version of the settings of an issuer. It finds out how to send the secret. */
export class Client {
  readonly openId: typeof OpenId
  readonly settings: IssuerSettings
  readonly #endpoints: Endpoints
  #metadata: { value: OpenId.ServerMetadata, loadedAt: number } | undefined
  /** Set after the issuer has rejected the secret in the other place. */
  #learntPlace: SecretPlace | undefined

  constructor (openId: typeof OpenId, settings: IssuerSettings, endpoints: Endpoints) {
    this.openId = openId
    this.settings = settings
    this.#endpoints = endpoints
  }

  /** @throws IssuerError */
  async metadata (): Promise<OpenId.ServerMetadata> {
    if (this.#metadata === undefined || performance.now() - this.#metadata.loadedAt > metadataMaxAgeMs) {
      this.#metadata = { value: await this.#endpoints.metadata(), loadedAt: performance.now() }
    }
    return this.#metadata.value
  }

  /** Returns a configuration for the functions of `openid-client` that do not authenticate the client. */
  async withoutSecret (): Promise<OpenId.Configuration> {
    return this.#configuration(await this.metadata(), 'nowhere')
  }

  /**
   * Runs a function of `openid-client`. If the issuer rejects the client, runs it once more with the secret in another
   * place. The discovery document lists all methods of an issuer, but a client can be registered for only one.
   */
  async call<Result> (request: (configuration: OpenId.Configuration) => Promise<Result>): Promise<Result> {
    const metadata = await this.metadata()
    const send = (place: SecretPlace): Promise<Result> => request(this.#configuration(metadata, place))
    if (this.settings.clientSecret === undefined) return send('nowhere')
    // The standard makes the header the default.
    const listsBody = metadata.token_endpoint_auth_methods_supported?.includes('client_secret_post') === true
    const place = this.#learntPlace ?? (listsBody ? 'body' : 'header')
    return send(place).catch(async (first: ClientError) => {
      // Entra ID treats the same client as public in the device flow, and when it renews such a login.
      if (String(first.error_description).includes('AADSTS700025')) return send('nowhere')
      if (!rejectsClient(first)) throw first
      const other = place === 'body' ? 'header' : 'body'
      this.#learntPlace = other
      return send(other).catch((second: ClientError) => {
        if (!rejectsClient(second)) throw second
        this.#learntPlace = undefined
        throw first
      })
    })
  }

  #configuration (metadata: OpenId.ServerMetadata, place: SecretPlace): OpenId.Configuration {
    const { openId, settings: { url, clientId } } = this
    const configuration = new openId.Configuration(metadata, clientId!, {}, this.#authentication(place))
    configuration[openId.customFetch] = async (address, { method, headers, body }) => {
      const response = await this.#endpoints.send(address, { method, headers, body: body?.toString() })
      return address === metadata.device_authorization_endpoint ? standardDeviceResponse(response) : response
    }
    // `checkSettings` allows this only for loopback addresses.
    if (url.startsWith('http:')) openId.allowInsecureRequests(configuration)
    return configuration
  }

  #authentication (place: SecretPlace): OpenId.ClientAuth {
    const { clientId, clientSecret } = this.settings
    if (place === 'nowhere') return this.openId.None()
    if (place === 'body') return this.openId.ClientSecretPost(clientSecret)
    // The library also encodes `-`, `_` and `.`, which fails at issuers that do not decode the header.
    const credentials = btoa(`${encodeURIComponent(clientId!)}:${encodeURIComponent(clientSecret!)}`)
    return (_server, _client, _body, headers) => headers.set('authorization', `Basic ${credentials}`)
  }
}

/** The status alone is not sufficient: Dex sends 401 while a device waits for its user. */
function rejectsClient ({ error, cause }: ClientError): boolean {
  return error === 'invalid_client' || (cause instanceof Response && cause.status === 401)
}
