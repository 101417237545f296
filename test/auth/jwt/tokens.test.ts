import { createPublicKey, type JsonWebKey } from 'node:crypto'
import { Agent, get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { decodeJwt, SignJWT, UnsecuredJWT } from 'jose'
import t, { test } from 'tap'
import { createKey, inSeconds, startIssuer } from '../../support/issuer.ts'
import { containing, matches } from '../../support/matches.ts'
import { keysPath } from '../../support/node.ts'
import { waitFor } from '../../support/wait-for.ts'
import { files, tokenOf } from '../files.ts'
import { admin, startJwtNode, withToken } from './node.ts'

const { node, logs, setIssuer, setRule, whoami } = await startJwtNode(t)
const issuer = await startIssuer(t)
issuer.keys.push(await createKey('RS256'), await createKey('EdDSA'))
await setIssuer('corp', issuer.settings)
await setRule('user:corp:ann', { read: ['acme'], write: ['acme'] })

/** Resolves when the stream is open. `end` resolves to its last line. */
async function openStream (token: string, headers = {}): Promise<{ response: Response, end: Promise<any> }> {
  const response = await fetch(`${node.url}/changes?since=now`, { headers: { ...withToken(token), accept: 'application/x-ndjson', ...headers } })
  return { response, end: response.text().then((lines) => JSON.parse(lines.trim().split('\n').at(-1)!)) }
}

test('accepts tokens with RSA, ECDSA and EdDSA signatures, and records their author', async (t) => {
  for (const key of issuer.keys) {
    const token = await issuer.sign({ aud: ['other', 'changewell'], nbf: inSeconds(30) }, key)
    matches(t, (await whoami(token)).body, { identity: 'corp:ann', read: ['acme'], admin: false })
  }
  await node.put(`${keysPath}/a`, { data: 2 }, withToken(await issuer.sign()))
  matches(t, (await node.get(`${keysPath}/a/history`, admin)).text, /"author":"corp:ann"/)
})

test('accepts each valid spelling of the header and the claims', async (t) => {
  const { privateKey, jwk } = issuer.keys[2]!
  const objects = [{ alg: jwk.alg, kid: jwk.kid, typ: 'at+jwt' }, decodeJwt(await issuer.sign())]
  const spellings: Array<(value: object) => string> = [
    (value) => JSON.stringify(value, null, 2),
    (value) => JSON.stringify(value, null, '\t').replaceAll('\n', '\r\n'),
    ...[' ', '\t', '\n', '\r\n'].map((space) => (value: object) => space + JSON.stringify(value) + space),
    (value) => JSON.stringify(value).replaceAll('/', '\\/').replaceAll('a', '\\u0061'),
  ]
  for (const spell of spellings) {
    const signed = objects.map((value) => Buffer.from(spell(value)).toString('base64url')).join('.')
    const signature = Buffer.from(await crypto.subtle.sign('Ed25519', privateKey, Buffer.from(signed))).toString('base64url')
    matches(t, (await whoami(`${signed}.${signature}`)).body, { identity: 'corp:ann' }, JSON.stringify(spell({ a: 1 })))
  }
  t.notMatch((await whoami('opaque.with.dots')).body.detail, /JWT/)
})

test('names the actor of a CI job, and ignores one that is not a usable name', async (t) => {
  const { jwt } = node.app
  const actorOf = async (claims: Record<string, unknown>) => (await jwt.verify(await issuer.sign(claims))).actor
  t.equal(await actorOf({ actor: 'dependabot[bot]' }), 'dependabot[bot]')
  t.equal(await actorOf({ user_login: 'bob' }), 'bob')
  for (const actor of [undefined, '', 'bob\n', 'b'.repeat(1000), ['bob'], { sub: 'bob' }]) {
    t.equal(await actorOf({ actor }), undefined)
  }
})

test('gives no rights without a rule, although the node has no policy file', async (t) => {
  for (const sub of ['bob', 'root']) {
    matches(t, await node.get(`${keysPath}/a`, withToken(await issuer.sign({ sub }))), { status: 403, body: { identity: `corp:${sub}` } })
  }
})

test('rejects each invalid token, and logs the reason but not the token', async (t) => {
  const valid = await issuer.sign()
  const claims = decodeJwt(valid)
  const [ec, rsa] = [issuer.keys[0]!, issuer.keys[1]!]
  const publicPem = createPublicKey({ key: rsa.jwk as JsonWebKey, format: 'jwk' }).export({ type: 'spki', format: 'pem' })
  const cases: Array<[string, string]> = [
    [new UnsecuredJWT(claims).encode(), 'algorithm "none" is not allowed'],
    [await new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid: rsa.jwk.kid! }).sign(Buffer.from(publicPem)), 'algorithm "HS256" is not allowed'],
    [await issuer.sign({}, { ...ec, jwk: { ...ec.jwk, kid: rsa.jwk.kid! } }), 'algorithm ES256 does not fit the key'],
    [await issuer.sign({}, { ...await createKey(), jwk: ec.jwk }), 'signature is wrong'],
    [await issuer.sign({ aud: 'other' }), 'audience "other" is wrong'],
    [await issuer.sign({ aud: undefined }), 'audience (none) is wrong'],
    [await issuer.sign({ iss: `${issuer.url}/` }), `issuer "${issuer.url}/" is unknown`],
    [await issuer.sign({ exp: undefined }), 'has no expiry'],
    [await issuer.sign({ nbf: inSeconds(600) }), 'is not valid before'],
    [await issuer.sign({ sub: undefined }), 'claim "sub" must contain one name'],
    [await issuer.sign({ sub: 'ann\n' }), 'control characters'],
    [await issuer.sign({ _claim_names: { groups: 'a' }, _claim_sources: { a: { endpoint: `${issuer.url}/groups` } } }), 'omitted its groups'],
    [`${valid.split('.')[0]}.bm8.c2ln`, 'malformed'],
  ]
  for (const [token, reason] of cases) {
    node.app.jwt.issuers.get('corp')!.keyCache.endPause()
    matches(t, await whoami(token), { status: 401, body: { code: 'UNAUTHENTICATED', detail: containing(reason) } }, reason)
    t.ok(logs.some((record) => record.msg === 'JWT rejected' && record.reason.includes(reason)), `logs: ${reason}`)
    t.notMatch(JSON.stringify(logs), containing(token.split('.')[1]!))
  }
  matches(t, await whoami(await issuer.sign({ exp: 1_700_000_000 })), { status: 401, body: { code: 'CREDENTIAL_EXPIRED' } })
  matches(t, logs.at(-1), { msg: 'JWT rejected', reason: 'it expired at 2023-11-14T22:13:20.000Z' })
  const load = ['/.well-known/openid-configuration', '/keys']
  t.strictSame(issuer.requests.map(({ url }) => url), [...load, ...load, ...load], 'loads the keys again only for the two tokens that a new key could explain')
})

test('limits the log records about invalid tokens', async (t) => {
  const { logs, whoami, setIssuer } = await startJwtNode(t)
  await setIssuer('corp', issuer.settings)
  const tokens = await Promise.all(Array.from({ length: 200 }, (_, at) => issuer.sign({ aud: `other-${at}` })))
  await Promise.all(tokens.map(whoami))
  const { length } = logs.filter(({ msg }) => msg === 'JWT rejected')
  t.ok(length >= 30 && length < 100, `${length} records`)
})

test('applies the rules for groups and for nested claims', async (t) => {
  await setRule('group:corp:payments', { read: ['acme/payments'] })
  await setRule('claim:corp:kubernetes.io/namespace=shop', { read: ['shop'] })
  await setRule('claim:corp:ref_protected=true', { read: ['ci'] })
  await setRule('claim:corp:team=a=b', { read: ['team'] })
  const readOf = async (claims: object) => (await whoami(await issuer.sign({ sub: 'bob', ...claims }))).body.read
  t.strictSame(await readOf({ groups: ['sales', 'payments'] }), ['acme/payments'])
  t.strictSame(await readOf({ groups: 'payments', 'kubernetes.io': { namespace: 'shop' }, ref_protected: true }), ['acme/payments', 'ci', 'shop'])
  t.strictSame(await readOf({ groups: 'payments', 'team=a': 'b' }), ['acme/payments'])
})

test('accepts a token with 300 groups, and explains a token that is too large', async (t) => {
  const groups = (length: number) => [...Array.from({ length }, (_, at) => `department-of-something-${at}`), 'payments']
  const request = async (length: number) => (
    (await fetch(`${node.url}/whoami`, { headers: withToken(await issuer.sign({ sub: 'bob', groups: groups(length) })) })).json())
  matches(t, await request(300), { read: ['acme/payments'] })
  matches(t, await request(600), { code: 'HEADERS_TOO_LARGE', detail: /fewer groups/ })
})

test('keeps the identities of two issuers apart, and ignores an unverified email address', async (t) => {
  const other = await startIssuer(t)
  await setIssuer('partner', other.settings)
  await setIssuer('mail', { ...other.settings, audience: 'mail', nameClaim: 'email' })
  await setRule('claim:partner:email=ann@example.com', { read: ['acme'] })
  await setRule('user:mail:ann@example.com', { read: ['acme'] })
  matches(t, await whoami(await other.sign({ groups: ['payments'] })), { status: 403, body: { identity: 'partner:ann' } })
  const email = 'ann@example.com'
  t.equal((await whoami(await other.sign({ email, email_verified: true }))).status, 200)
  matches(t, (await whoami(await other.sign({ aud: 'mail', email, email_verified: true }))).body, { identity: 'mail:ann@example.com' })
  for (const verified of [false, 'false', undefined]) {
    t.equal((await whoami(await other.sign({ email, email_verified: verified }))).status, 403)
    matches(t, await whoami(await other.sign({ aud: 'mail', email, email_verified: verified })), { status: 401, body: { detail: /not verified/ } })
  }
  await setIssuer('fixed', { url: 'fixed', audience: 'changewell', keys: [other.keys[0]!.jwk] })
  matches(t, await whoami(await issuer.sign({ iss: 'fixed' })), { status: 401, body: { detail: /no key of the issuer "fixed"/ } })
})

test('rejects an identity that is also in the files', async (t) => {
  const { config, write } = files(t, { tokens: [] })
  write('tokens', `${tokenOf('root')} root\n${tokenOf('ann')} corp:ann\n`)
  const { whoami, setIssuer } = await startJwtNode(t, config)
  await setIssuer('corp', issuer.settings)
  matches(t, await whoami(await issuer.sign()), { status: 401, body: { detail: /also in the files/ } })
})

test('lets a caller create a token that outlasts its JWT only if the issuer allows it', async (t) => {
  const headers = withToken(await issuer.sign())
  const create = async (days: number) => (await node.post('/tokens', { name: 'deploy', read: ['acme'], expiresSeconds: days * 86_400 }, headers)).status
  t.equal(await create(1), 403)
  await setIssuer('corp', { ...issuer.settings, tokenDaysMax: 90 })
  t.strictSame([await create(91), await create(90)], [403, 201])
})

test('lets an administrator set an issuer only with the rights of its rules', async (t) => {
  const operator = withToken((await node.post('/tokens', { name: 'operator', admin: true }, admin)).body.secret)
  const settings = { url: 'own', audience: 'changewell', keys: [(await createKey()).jwk] }
  matches(t, await node.put('/issuers/corp', settings, operator), { status: 403, body: { code: 'GRANT_REFUSED' } })
  t.equal((await node.put('/issuers/own', settings, operator)).status, 200)
})

test('verifies a repeated token once, and rejects it on a reused connection after its expiry', async (t) => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.teardown(() => agent.destroy())
  const verifications = t.capture(node.app.jwt, 'verify', node.app.jwt.verify.bind(node.app.jwt))
  let parsed = 0
  const count = (): void => { parsed++ }
  node.app.server.on('request', count)
  t.teardown(() => { node.app.server.off('request', count) })
  const exp = inSeconds(600)
  const headers = withToken(await issuer.sign({ exp }))
  const read = async (): Promise<string> => text(await new Promise<IncomingMessage>((resolve) => { get(`${node.url}${keysPath}/a`, { agent, headers }, resolve) }))
  for (let round = 0; round < 5; round++) t.match(await read(), /"data"/)
  t.equal(parsed, 1, 'the other requests take the fast path')
  t.equal((await node.get('/whoami', headers)).status, 200)
  t.equal(verifications().length, 1)
  t.intercept(node.app.access.permissions.trust, 'now', { value: Math.ceil(exp * 1000) })
  t.match(await read(), /"code":"CREDENTIAL_EXPIRED"/)
})

test('ends a stream when its token expires, and resumes it with a renewed token', async (t) => {
  const first = await openStream(await issuer.sign({ exp: inSeconds(1.5) }))
  matches(t, await first.end, { problem: { code: 'CREDENTIAL_EXPIRED' } })
  const rights = { 'changewell-rights': first.response.headers.get('changewell-rights')! }
  const renewed = await issuer.sign({ groups: ['without-rule'] }, issuer.keys[1])
  t.equal((await node.get('/changes?since=now', { ...withToken(renewed), ...rights })).status, 200)
})

test('ends streams when the issuer is changed or deleted, but not when it only gets another key', async (t) => {
  const settings = { url: 'pods', audience: 'changewell', keys: [issuer.keys[0]!.jwk] }
  const token = await issuer.sign({ iss: 'pods' })
  await setRule('user:pods:ann', { read: ['acme'] })
  const changes = [
    () => setIssuer('pods', { ...settings, audience: 'other' }),
    () => setIssuer('pods', { ...settings, keys: [issuer.keys[1]!.jwk] }),
    () => node.delete('/issuers/pods', admin),
  ]
  for (const change of changes) {
    await setIssuer('pods', settings)
    const response = await fetch(`${node.url}/changes?since=now`, { headers: { ...withToken(token), accept: 'application/x-ndjson' } })
    let received = ''
    const ended = response.body!.pipeTo(new WritableStream({ write (chunk) { received += Buffer.from(chunk) } }))
    await setIssuer('pods', { ...settings, keys: issuer.keys.map(({ jwk }) => jwk) })
    await node.put(`${keysPath}/a`, { data: 'still open' }, admin)
    await waitFor(() => received.includes('still open'), 'the change')
    await change()
    await ended
    t.match(received, /"code":"RIGHTS_CHANGED".*\n$/)
    t.equal((await whoami(token)).status, 401)
  }
})
