import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { exportJWK, generateKeyPair, SignJWT, type CryptoKey, type JWK } from 'jose'
import type { Test } from 'tap'
import type { Issued } from '../../cli/certificates/issue.ts'

export interface SigningKey {
  privateKey: CryptoKey
  /** The public key, with `kid` and `alg`. */
  jwk: JWK
}

export async function createKey (alg = 'ES256'): Promise<SigningKey> {
  const { privateKey, publicKey } = await generateKeyPair(alg, { extractable: true })
  return { privateKey, jwk: { ...await exportJWK(publicKey), kid: randomUUID(), alg } }
}

/** A small issuer of JWTs on the loopback interface, with a discovery document and a key set. */
export interface TestIssuer {
  url: string
  /** The body for `PUT /issuers/{name}`. */
  settings: { url: string, audience: string }
  /** The published keys. The first one signs. */
  keys: SigningKey[]
  /** While this is true, each request gets the status 503. */
  isDown: boolean
  /** Further fields of the discovery document. */
  metadata: object
  /** Handles all other paths. */
  respond: RequestListener
  /** All received requests. */
  requests: IncomingMessage[]
  /** Returns a token for the subject `ann` that is valid for an hour. An undefined claim is omitted. */
  sign: (claims?: Record<string, unknown>, key?: SigningKey) => Promise<string>
}

/** Returns the time `count` seconds from now, for the claims `exp` and `nbf`. */
export function inSeconds (count: number): number {
  return Date.now() / 1000 + count
}

/** @param certificate if set, the issuer uses HTTPS */
export async function startIssuer (t: Test, certificate?: Issued): Promise<TestIssuer> {
  const respond: RequestListener = (request, response) => {
    issuer.requests.push(request)
    const body = {
      '/.well-known/openid-configuration': { issuer: url, jwks_uri: `${url}/keys`, ...issuer.metadata },
      '/keys': { keys: issuer.keys.map(({ jwk }) => jwk) },
    }[request.url!]
    if (issuer.isDown) response.writeHead(503).end()
    else if (body === undefined) issuer.respond(request, response)
    else response.setHeader('content-type', 'application/json').end(JSON.stringify(body))
  }
  const server = certificate === undefined
    ? createServer(respond)
    : createSecureServer({ cert: certificate.certificate, key: certificate.key }, respond)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => { server.close().closeAllConnections() })
  const url = `${certificate === undefined ? 'http' : 'https'}://127.0.0.1:${(server.address() as AddressInfo).port}`
  const issuer: TestIssuer = {
    url,
    settings: { url, audience: 'changewell' },
    keys: [await createKey()],
    isDown: false,
    metadata: {},
    respond: (_request, response) => response.writeHead(404).end(),
    requests: [],
    sign: (claims = {}, { privateKey, jwk } = issuer.keys[0]!) => (
      new SignJWT({ iss: url, aud: 'changewell', sub: 'ann', exp: inSeconds(3600), jti: randomUUID(), ...claims })
        .setProtectedHeader({ alg: jwk.alg!, kid: jwk.kid! }).sign(privateKey)),
  }
  return issuer
}

/** Lets an issuer serve tokens as GitHub Actions does. Returns the variables with which a job requests them. */
export function serveActionsTokens (issuer: TestIssuer, claims: () => Record<string, unknown>): Record<string, string> {
  issuer.respond = async ({ url, headers }, response) => {
    const aud = new URL(url!, issuer.url).searchParams.get('audience')
    if (headers.authorization !== 'Bearer request') response.writeHead(401).end()
    else response.end(JSON.stringify({ value: await issuer.sign({ aud, ...claims() }) }))
  }
  return { ACTIONS_ID_TOKEN_REQUEST_URL: `${issuer.url}/token?api-version=2.0`, ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'request' }
}
