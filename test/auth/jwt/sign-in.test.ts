import type { ServerResponse } from 'node:http'
import t, { test, type Test } from 'tap'
import { versionRefusal } from '../../../model/cluster-version.ts'
import type { CommandDraft } from '../../../model/types.ts'
import { offlineParameters, scopeOf } from '../../../plugins/auth/jwt/dialects.ts'
import { startIssuer } from '../../support/issuer.ts'
import { matches } from '../../support/matches.ts'
import { ann, MockProvider, type Baselines } from '../../support/mock-provider.ts'
import { waitFor } from '../../support/wait-for.ts'
import { admin, startJwtNode } from './node.ts'
import { stepsOf } from './steps.ts'

const { node, setIssuer, setRule, whoami } = await startJwtNode(t)

async function register (t: Test, name: string, habits: Baselines, settings = {}) {
  const provider = await MockProvider.start(t, habits)
  await setIssuer(name, { ...provider.settings, ...settings })
  await setRule(`group:${name}:payments`, { read: ['acme'] })
  return { provider, ...stepsOf(node, name, provider) }
}

test('finds the place in which the issuer accepts the secret, and remembers it', async (t) => {
  const cases: Baselines[] = [{ secretPlace: 'header' }, { secretPlace: 'body', metadata: { token_endpoint_auth_methods_supported: undefined } }]
  for (const habits of cases) {
    const { provider, inBrowser, onDevice, renew } = await register(t, 'secret', habits)
    const session = await renew(await inBrowser())
    t.equal(session.status, 200)
    t.equal((await onDevice()).status, 200)
    t.equal(provider.tokenRequests.length, 4, 'only the first request is repeated')
    await setIssuer('secret', provider.settings)
    matches(t, await node.post('/auth/sso/secret/revoke', { refreshToken: session.body.refreshToken }), { body: { revoked: true } })
    matches(t, await renew(session), { status: 422, body: { reason: /invalid_grant/ } })
    await setIssuer('secret', { ...provider.settings, clientSecret: 'wrong' })
    matches(t, await onDevice(), { status: 422, body: { reason: /"invalid_client"/ } })
  }
})

test('uses PKCE in the device flow only if the issuer requires it', async (t) => {
  for (const needsDevicePkce of [false, true]) {
    const { provider, onDevice } = await register(t, 'pkce', { needsDevicePkce })
    t.equal((await onDevice()).status, 200)
    t.strictSame(provider.tokenRequests.map((form) => form.has('code_verifier')), [needsDevicePkce])
  }
})

test('asks each kind of issuer for a refresh token in its own way', async (t) => {
  const strict = { issuer: 'https://login.example.com', scopes_supported: ['openid', 'email', 'offline_access'] }
  const google = { issuer: 'https://accounts.google.com', scopes_supported: ['openid', 'email', 'profile'] }
  t.strictSame(offlineParameters(strict, undefined), { prompt: 'consent' })
  t.strictSame(offlineParameters({ ...strict, cloud_instance_name: 'microsoftonline.com' }, undefined), {})
  t.strictSame(offlineParameters({ ...strict, prompt_values_supported: ['none', 'login'] }, undefined), {})
  t.strictSame(offlineParameters({ ...strict, scopes_supported: ['openid'] }, undefined), { access_type: 'offline' })
  for (const scopes of [undefined, ['profile', 'email', 'offline_access']]) {
    t.strictSame(offlineParameters(google, scopes), { access_type: 'offline', prompt: 'consent' })
    t.equal(scopeOf(google, scopes), 'openid profile email')
  }
  for (const metadata of [strict, google]) t.strictSame(offlineParameters(metadata, ['email']), {})
})

test('renews a login that has fewer scopes than the settings', async (t) => {
  const { provider, onDevice, renew } = await register(t, 'scopes', {})
  const session = await onDevice()
  await setIssuer('scopes', { ...provider.settings, scopes: ['email', 'groups', 'offline_access'] })
  t.equal((await renew(session)).status, 200)
})

test('reports a temporary error as an outage, which keeps the login', async (t) => {
  const { provider, onDevice, renew } = await register(t, 'busy', {})
  const session = await onDevice()
  provider.beforeToken = async () => [400, { error: 'temporarily_unavailable' }]
  matches(t, await renew(session), { status: 503, body: { code: 'ISSUER_UNAVAILABLE' } })
  provider.beforeToken = async () => [403, {}]
  matches(t, await renew(session), { status: 422, body: { reason: /with status 403/ } })
})

test('adds claims from the userinfo endpoint to one token, if the issuer has the setting', async (t) => {
  const habits = { claims: () => ({ email: ann.email }), userinfo: { ...ann, locale: 'en' } }
  const { provider, onDevice, renew } = await register(t, 'thin', habits)
  matches(t, await onDevice(), { status: 422, body: { reason: /not verified.* --userinfo/ } })
  const settings = { ...provider.settings, userinfo: true }
  const saved = await node.put('/issuers/thin', settings, admin)
  matches(t, saved.body, { userinfo: true })
  const { userinfoKey } = node.app.jwt.issuers.get('thin')!.settings
  for (const { text } of [saved, await node.get('/audit', admin)]) t.notOk(text.includes(userinfoKey!))

  const first = await onDevice()
  const { token } = (await renew(first)).body
  matches(t, (await whoami(token)).body, { identity: 'thin:ann@example.com', read: ['acme'] })
  const [idToken, claims, signature] = /^(.*)~(.*)\.(.*)$/.exec(token)!.slice(1)
  t.strictSame(JSON.parse(Buffer.from(claims!, 'base64url').toString()), { email_verified: true, groups: ['payments'] })
  const otherClaims = Buffer.from(JSON.stringify({ ...ann, groups: ['admins'] })).toString('base64url')
  for (const changed of [`${idToken}~${otherClaims}.${signature}`, `${first.body.token.split('~')[0]}~${claims}.${signature}`]) {
    matches(t, await whoami(changed), { status: 401, body: { detail: /has not signed its claims/ } })
  }
  await setIssuer('thin', { ...settings, tokenDaysMax: 1 })
  t.equal((await node.app.jwt.verify(token)).identity, 'thin:ann@example.com', 'other settings keep the key')
  await setIssuer('thin', provider.settings)
  t.equal((await whoami(token)).status, 401)
  await setIssuer('thin', settings)
  t.equal((await whoami(token)).status, 401, 'the setting gets a new key')

  provider.habits.userinfo = { ...ann, email: 'bob@example.com' }
  matches(t, await onDevice(), { status: 422, body: { reason: /not verified/ } }, 'the flag of another address')
  provider.habits.userinfo = { ...ann, sub: 'bob' }
  matches(t, await onDevice(), { status: 422, body: { reason: /"sub"/ } }, 'the claims of another user')
  matches(t, await node.put('/issuers/jobs', { url: provider.issuer.url, audience: 'jobs', userinfo: true }, admin), { status: 400, body: { field: '/userinfo' } })
})

test('the setting userinfo needs cluster version 3', async (t) => {
  const proposals: CommandDraft[] = []
  const { raft } = node.app
  const propose = raft.propose.bind(raft)
  t.capture(raft, 'propose', (...args: Parameters<typeof propose>) => {
    // A node of version 2 sends no `expectedTokens`, which need version 3 themselves.
    if (args[0].kind === 'access') proposals.push({ kind: 'access', epoch: args[0].epoch, change: args[0].change })
    return propose(...args)
  })
  const { settings } = await MockProvider.start(t)
  for (const userinfo of [false, true]) await setIssuer('version', { ...settings, userinfo })
  t.strictSame(proposals.map((proposal) => versionRefusal(proposal, 2)?.code), [undefined, 'CLUSTER_VERSION_TOO_LOW'])
})

test('serves another address while one has all requests to a slow issuer', async (t) => {
  const issuer = await startIssuer(t)
  const waiting: ServerResponse[] = []
  issuer.metadata = { revocation_endpoint: `${issuer.url}/revoke` }
  issuer.respond = (_request, response) => { waiting.push(response) }
  await setIssuer('slow', { ...issuer.settings, clientId: 'changewell' })
  const revoke = async (remoteAddress: string): Promise<number> => (
    (await node.app.inject({ method: 'POST', url: '/auth/sso/slow/revoke', payload: { refreshToken: 'r' }, remoteAddress })).statusCode)
  const running = Array.from({ length: 32 }, () => revoke('127.0.0.2'))
  await waitFor(() => waiting.length === 32, 'the requests of the first address')
  t.equal(await revoke('127.0.0.2'), 429)
  running.push(revoke('127.0.0.3'))
  await waitFor(() => waiting.length === 33, 'the request of the second address')
  for (const response of waiting) response.end()
  t.strictSame(new Set(await Promise.all(running)), new Set([200]))
  issuer.respond = (_request, response) => { response.end() }
  t.equal(await revoke('127.0.0.2'), 200)
})
