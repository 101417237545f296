import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import { Problem } from '../../../model/problem.ts'
import { Type } from '../../../lib/schema-type.ts'
import { clientNetwork } from '../../auth/credentials/failure-limiter.ts'
import { SignIn, type Proof } from '../../auth/jwt/sign-in.ts'
import { missing, problems } from '../../http/route-schemas.ts'
import { FairLimit } from '../../fairness/fair-limit.ts'
import { issuerParams } from './issuers.ts'

const text = (description: string) => Type.String({ minLength: 1, maxLength: 16_384, description, examples: [missing] })

const address = (description: string) => Type.String({
  pattern: '^https?://', maxLength: 16_384, description, examples: ['https://config.example.com/'],
})

const refreshToken = text('Refresh token from an earlier response.')

const proof = Type.Object({
  callbackUrl: Type.Optional(address('URL to which the issuer has sent the browser, with its query.')),
  state: Type.Optional(text('`state` from the start of the sign-in.')),
  verifier: Type.Optional(text('`verifier` from the start of the sign-in.')),
  deviceCode: Type.Optional(text('`deviceCode` from the start of the device flow.')),
  refreshToken: Type.Optional(refreshToken),
}, { additionalProperties: false, examples: [{ refreshToken: missing }] })

export const session = Type.Object({
  token: Type.String({ description: 'ID token of the issuer. If the issuer has the setting `userinfo`, further claims can follow it. Send it as a bearer token.' }),
  identity: Type.String({ description: 'Identity of the callers with this token.' }),
  expiresInSeconds: Type.Integer({ description: 'Time until the token expires.' }),
  refreshToken: Type.Optional(Type.String({ description: 'Gets the next token. If it is absent, an earlier refresh token stays valid.' })),
}, { examples: [{ token: 'eyJhbGciOiJSUzI1NiJ9.e30.c2ln', identity: 'corp:ann@example.com', expiresInSeconds: 3600, refreshToken: '8xLOxBtZp8' }] })

export const pending = Type.Object({
  slowDown: Type.Boolean({ description: 'If true, add 5 seconds to the interval.' }),
}, { description: 'The user has not yet confirmed the device.', examples: [{ slowDown: false }] })

/** Anonymous callers start sign-ins, so their requests to issuers are limited. */
const runningMax = 32

const failures = 'Returns 404 if the issuer does not exist, 422 if it rejects the request, 503 during its outage, ' +
  `and 429 while the node has ${runningMax} such requests in progress. A quarter more is reserved for other addresses.`

export const signInIssuers = Type.Object({
  issuers: Type.Array(Type.Object({ name: Type.String({ description: 'Short name of the issuer.' }) }), { description: 'Sorted by name.' }),
}, { examples: [{ issuers: [{ name: 'corp' }] }] })

export const authorization = Type.Object({
  url: Type.String({ description: 'Sign-in page of the issuer.' }),
  state: Type.String({ description: 'Identifies this sign-in.' }),
  verifier: Type.String({ description: 'Secret for getting the token.' }),
}, { examples: [{ url: 'https://login.example.com/authorize?client_id=changewell', state: 'af0ifjsldkj', verifier: 'dBjftJeZ4CVP' }] })

export const deviceFlow = Type.Object({
  deviceCode: Type.String({ description: 'Secret for getting the token.' }),
  userCode: Type.String({ description: 'Code that the user enters or confirms.' }),
  url: Type.String({ description: 'Page of the issuer that the user opens.' }),
  intervalSeconds: Type.Number({ description: 'Time between two requests for the token.' }),
  expiresInSeconds: Type.Number({ description: 'Time until the codes expire.' }),
}, { examples: [{ deviceCode: 'GmRhmhcxhwAz', userCode: 'WDJB-MJHT', url: 'https://login.example.com/device', intervalSeconds: 5, expiresInSeconds: 600 }] })

export const signOut = Type.Object({ revoked: Type.Boolean({ description: 'False if the issuer cannot revoke tokens.' }) }, { examples: [{ revoked: true }] })

/** Routes for single sign-on. They need no credentials. */
export function ssoRoutes (instance: FastifyInstance): void {
  const app = instance.withTypeProvider<TypeBoxTypeProvider>()
  const signIn = new SignIn(app.jwt)
  const open = { config: { role: 'open' as const } }
  const common = { tags: ['access'], params: issuerParams }
  const running = new FairLimit(runningMax)

  /** The callers have no identity yet, so each network has a share. */
  async function limited<Result> ({ ip }: Pick<FastifyRequest, 'ip'>, step: () => Promise<Result>): Promise<Result> {
    const network = clientNetwork(ip)
    if (!running.hasRoom(network)) throw new Problem('TOO_MANY_ATTEMPTS', { retryAfterSeconds: 1 })
    running.add(network)
    return await step().finally(() => running.remove(network))
  }

  app.get('/auth/sso', {
    ...open,
    schema: {
      operationId: 'listSignInIssuers',
      summary: 'List the issuers for single sign-on',
      description: 'Returns the issuers that have a client id. People can sign in at these issuers.',
      tags: ['access'],
      response: { 200: signInIssuers, ...problems },
    },
  }, async () => ({ issuers: signIn.issuerNames.map((name) => ({ name })) }))

  app.post('/auth/sso/:name/authorize', {
    ...open,
    schema: {
      ...common,
      operationId: 'startSignIn',
      summary: 'Start a sign-in in a browser',
      description: `Starts the authorization code flow with PKCE. Keep \`state\` and \`verifier\`, and open \`url\`. ${failures}`,
      body: Type.Object({
        redirectUrl: address('Page to which the issuer sends the browser afterwards. It must be registered with the issuer.'),
      }, { additionalProperties: false, examples: [{ redirectUrl: 'https://config.example.com/' }] }),
      response: { 200: authorization, ...problems },
    },
  }, (request) => limited(request, () => signIn.authorize(request.params.name, request.body.redirectUrl)))

  app.post('/auth/sso/:name/device', {
    ...open,
    schema: {
      ...common,
      operationId: 'startDeviceSignIn',
      summary: 'Start a sign-in without a browser',
      description: `Starts the device flow. Show \`url\` and \`userCode\` to the user, and ask for the token with \`deviceCode\`. ${failures}`,
      body: Type.Object({}, { additionalProperties: false, examples: [{}] }),
      response: { 200: deviceFlow, ...problems },
    },
  }, (request) => limited(request, () => signIn.authorizeDevice(request.params.name)))

  app.post('/auth/sso/:name/token', {
    ...open,
    schema: {
      ...common,
      operationId: 'finishSignIn',
      summary: 'Finish or renew a sign-in',
      description: `Send \`callbackUrl\` with \`state\` and \`verifier\`, or \`deviceCode\`, or \`refreshToken\`. Any node accepts the request. ${failures}`,
      body: proof,
      response: { 200: session, 202: pending, ...problems },
    },
  }, async (request, reply) => {
    const { params, body } = request
    const isComplete = ['callbackUrl,state,verifier', 'deviceCode', 'refreshToken'].includes(Object.keys(body).sort().join())
    if (!isComplete) throw new Problem('INVALID_FIELD', { field: 'body', reason: 'must have callbackUrl, state and verifier, or only deviceCode, or only refreshToken' })
    const outcome = await limited(request, () => signIn.finish(params.name, body as Proof))
    return 'token' in outcome ? outcome : reply.code(202).send(outcome)
  })

  app.post('/auth/sso/:name/revoke', {
    ...open,
    schema: {
      ...common,
      operationId: 'endSignIn',
      summary: 'Revoke a refresh token',
      description: `Asks the issuer to revoke a refresh token. The current ID token stays valid until it expires. ${failures}`,
      body: Type.Object({ refreshToken }, { additionalProperties: false, examples: [{ refreshToken: missing }] }),
      response: { 200: signOut, ...problems },
    },
  }, async (request) => {
    const { params, body } = request
    return { revoked: await limited(request, () => signIn.revoke(params.name, body.refreshToken)) }
  })
}
