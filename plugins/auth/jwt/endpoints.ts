import { once } from 'node:events'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import type { ServerMetadata } from 'openid-client'
import { withDeadline } from '../../../lib/deadline.ts'
import { serialLookupWithoutTimeout } from '../../../discovery/names.ts'
import { urlFault, type IssuerSettings } from './settings.ts'

const timeoutMs = 5000
const responseBytesMax = 512 * 1024

/** An issuer did not respond, or its response is unusable. */
export class IssuerError extends Error {}

export interface IssuerRequest {
  method?: string
  headers?: Record<string, string>
  body?: string | undefined
}

/** Sends all requests of this node to one issuer. */
export class Endpoints {
  readonly #settings: IssuerSettings
  readonly #closed: AbortSignal

  /** @param closed ends all requests */
  constructor (settings: IssuerSettings, closed: AbortSignal) {
    this.#settings = settings
    this.#closed = closed
  }

  /**
   * Reads the discovery document (OpenID Connect Discovery 1.0, section 4).
   *
   * @throws IssuerError
   */
  async metadata (): Promise<ServerMetadata> {
    const { url } = this.#settings
    const address = `${url.replace(/\/$/, '')}/.well-known/openid-configuration`
    const metadata = await this.#get(address) as ServerMetadata | null
    if (metadata?.issuer === url) return metadata
    throw new IssuerError(`${address} names the issuer ${JSON.stringify(metadata?.issuer ?? null).slice(0, 200)} instead of "${url}"`)
  }

  /**
   * Reads the members of the key set, without checking them.
   *
   * @throws IssuerError
   */
  async keys (): Promise<unknown[]> {
    const address = this.#settings.keysUrl ?? (await this.metadata()).jwks_uri
    if (typeof address !== 'string') throw new IssuerError('the discovery document has no jwks_uri')
    const keys = (await this.#get(address) as { keys?: unknown } | null)?.keys
    if (Array.isArray(keys)) return keys
    throw new IssuerError(`${address} returned no JSON Web Key Set`)
  }

  /**
   * Sends a request, and follows no redirects. Does not use `fetch`, which has no option for a CA.
   *
   * @throws IssuerError if there is no complete response, or if the status is 500 or higher
   */
  async send (address: string, request: IssuerRequest): Promise<Response> {
    const { url, keysUrl } = this.#settings
    // The discovery document of a remote issuer must not lead to a local service without TLS.
    const fault = urlFault(address, address === keysUrl || url.startsWith('http:'))
    if (fault !== null) throw new IssuerError(`${JSON.stringify(address.slice(0, 200))} ${fault}`)
    try {
      return await withDeadline(timeoutMs, this.#closed, (signal) => this.#exchange(address, request, signal))
    } catch (error) {
      if (error instanceof IssuerError) throw error
      const { code, message } = error as NodeJS.ErrnoException
      throw new IssuerError(code === 'ABORT_ERR'
        ? `${address} did not respond within ${timeoutMs / 1000} seconds`
        : `the request to ${address} failed (${code ?? message})`)
    }
  }

  async #get (address: string): Promise<unknown> {
    const { url, keysUrl = url, keysToken } = this.#settings
    // A discovery document can name any host, but the token is only for the host that an administrator has set.
    const sendsToken = keysToken !== undefined && originOf(address) === originOf(keysUrl)
    const response = await this.send(address, {
      headers: {
        accept: 'application/json, application/jwk-set+json',
        // Issuers allow caches to keep a key set for hours, but a token with a new key needs the current set.
        'cache-control': 'no-cache',
        ...sendsToken && { authorization: `Bearer ${keysToken}` },
      },
    })
    if (response.status !== 200) throw new IssuerError(`${address} returned status ${response.status}`)
    return response.json().catch(() => { throw new IssuerError(`${address} returned no JSON`) })
  }

  async #exchange (address: string, { method = 'GET', headers, body }: IssuerRequest, signal: AbortSignal): Promise<Response> {
    const request = (new URL(address).protocol === 'https:' ? httpsRequest : httpRequest)(address, {
      method,
      // A request with a code cannot be repeated if the issuer closes an idle connection at the same time.
      headers: { 'user-agent': 'changewell', ...headers, connection: 'close' },
      ca: this.#settings.ca,
      lookup: serialLookupWithoutTimeout,
      signal,
    })
    try {
      const [response] = await once(request.on('error', () => {}).end(body), 'response', { signal }) as [IncomingMessage]
      const { statusCode: status = 0, headers: { 'content-type': type = '' } } = response
      if (status >= 500) throw new IssuerError(`${address} returned status ${status}`)
      const chunks: Buffer[] = []
      let bytes = 0
      for await (const chunk of response as AsyncIterable<Buffer>) {
        bytes += chunk.length
        if (bytes > responseBytesMax) throw new IssuerError(`${address} returned more than ${responseBytesMax} bytes`)
        chunks.push(chunk)
      }
      return new Response(bytes === 0 ? null : Buffer.concat(chunks), { status, headers: { 'content-type': type } })
    } finally {
      request.destroy()
    }
  }
}

function originOf (address: string): string | null {
  return URL.canParse(address) ? new URL(address).origin : null
}
