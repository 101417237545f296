import { createPrivateKey, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { decodeJwt, exportJWK, SignJWT, type JWK } from 'jose'
import t, { test, type Test } from 'tap'
import { authority, leaf } from '../../support/certificates.ts'
import { createKey, startIssuer, type TestIssuer } from '../../support/issuer.ts'
import { containing, matches } from '../../support/matches.ts'
import { admin, startJwtNode, withToken } from './node.ts'

const { node, logs, setIssuer, setRule, whoami } = await startJwtNode(t)

async function register (name: string, issuer: TestIssuer, settings = {}): Promise<void> {
  await setIssuer(name, { ...issuer.settings, ...settings })
  await setRule(`user:${name}:ann`, { read: ['acme'] })
}

/** Loads the keys at once, and returns the status of the issuer. */
async function refresh (name: string): Promise<{ keys: number, failure: string | null }> {
  return (await node.post(`/issuers/${name}/refresh`, {}, admin)).body.status
}

async function serve (t: Test, respond: RequestListener): Promise<string> {
  const server = createServer(respond).listen(0, '127.0.0.1')
  t.teardown(() => { server.close().closeAllConnections() })
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('follows a rotation with one load for many unknown keys, and calls no URL from a token', async (t) => {
  const [issuer, stranger] = [await startIssuer(t), await startIssuer(t)]
  await register('rotation', issuer)
  const old = await issuer.sign()
  t.equal((await whoami(old)).status, 200)
  issuer.keys.unshift(await createKey())
  const { privateKey, jwk } = stranger.keys[0]!
  const wrong = await Promise.all(Array.from({ length: 20 }, (_, at) => new SignJWT(decodeJwt(old))
    .setProtectedHeader({ alg: 'ES256', kid: `key-${at}`, jwk, jku: `${stranger.url}/keys`, x5u: `${stranger.url}/keys` }).sign(privateKey)))
  const responses = await Promise.all([await issuer.sign(), old, await stranger.sign(), ...wrong].map(whoami))
  t.strictSame(responses.map(({ status }) => status), [200, 200, 401, ...wrong.map(() => 401)])
  t.equal(issuer.requests.filter(({ url }) => url === '/keys').length, 2)
  t.strictSame(stranger.requests, [])

  const stream = await fetch(`${node.url}/changes?since=now`, { headers: { ...withToken(old), accept: 'application/x-ndjson' } })
  issuer.keys.pop()
  matches(t, await refresh('rotation'), { keys: 1 })
  t.match(await stream.text(), /"problem"/, 'a withdrawn key ends the streams of its tokens')
})

test('follows a new key with the id of the old key, and asks caches for the current set', async (t) => {
  const issuer = await startIssuer(t)
  await register('same-id', issuer)
  for (const alg of ['ES256', 'EdDSA']) {
    const old = await issuer.sign()
    t.equal((await whoami(old)).status, 200)
    const { keyCache } = node.app.jwt.issuers.get('same-id')!
    const { privateKey, jwk } = await createKey(alg)
    issuer.keys = [{ privateKey, jwk: { ...jwk, kid: issuer.keys[0]!.jwk.kid! } }]
    keyCache.endPause()
    t.equal((await whoami(await issuer.sign())).status, 200, alg)
    keyCache.endPause()
    t.equal((await whoami(old)).status, 401)
  }
  t.strictSame(new Set(issuer.requests.map(({ headers }) => headers['cache-control'])), new Set(['no-cache']))
})

test('accepts the forms in which issuers publish a key, but no key for encryption', async (t) => {
  const issuer = await startIssuer(t)
  await register('forms', issuer)
  const [rsa, other, issued] = [await createKey('RS256'), await createKey('ES256'), leaf(null)]
  const { kid, alg, ...numbers } = rsa.jwk
  const padded = Buffer.concat([Buffer.of(0), Buffer.from(numbers.n!, 'base64url')]).toString('base64')
  const x5c = [new X509Certificate(issued.certificate).raw.toString('base64')]
  const claims = decodeJwt(await issuer.sign())
  const signed = await issuer.sign({}, rsa)
  const withoutId = await new SignJWT(claims).setProtectedHeader({ alg: 'RS256' }).sign(rsa.privateKey)
  const ofCertificate = await new SignJWT(claims).setProtectedHeader({ alg: 'ES256', kid: 'x' }).sign(createPrivateKey(issued.key))
  const edwards = await createKey('EdDSA')
  const cases: Array<[string, object[], string, number]> = [
    ['a key without kid and alg', [numbers], signed, 200],
    ['empty fields', [{ ...numbers, kid: '', alg: '', use: '' }], signed, 200],
    ['empty private fields', [{ ...rsa.jwk, d: null, k: '' }], signed, 200],
    ['an empty list of operations', [{ ...rsa.jwk, key_ops: [] }], signed, 200],
    ['a certificate and empty numbers', [{ kty: 'EC', kid: 'x', x: '', y: '', x5c }], ofCertificate, 200],
    ['Ed25519 for a token with EdDSA', [{ ...edwards.jwk, alg: 'Ed25519' }], await issuer.sign({}, edwards), 200],
    ['EdDSA for a token with Ed25519', [edwards.jwk], await issuer.sign({}, { ...edwards, jwk: { ...edwards.jwk, alg: 'Ed25519' } }), 200],
    ['a token without kid', [rsa.jwk], withoutId, 200],
    ['one kid for several keys', [{ ...other.jwk, kid }, { ...rsa.jwk, alg: 'RS512' }, rsa.jwk], signed, 200],
    ['operations of the private key', [{ ...rsa.jwk, key_ops: ['sign', 'verify'] }], signed, 200],
    ['base64 with a leading zero', [{ ...rsa.jwk, n: padded }], signed, 200],
    ['only a certificate', [{ kty: 'EC', kid: 'x', x5c }], ofCertificate, 200],
    ['use for encryption', [{ ...rsa.jwk, use: 'enc' }], signed, 401],
    ['operations for encryption', [{ ...rsa.jwk, key_ops: ['encrypt'] }], signed, 401],
  ]
  for (const [form, members, token, status] of cases) {
    issuer.keys = [other.jwk, { x5c: ['damaged'] }, ...members].map((jwk) => ({ ...rsa, jwk: jwk as JWK }))
    await refresh('forms')
    node.app.jwt.issuers.get('forms')!.keyCache.endPause()
    t.equal((await whoami(token)).status, status, form)
  }
})

test('keeps the keys during an outage, and reports the outage for a key that it does not know', async (t) => {
  const issuer = await startIssuer(t)
  await register('outage', issuer)
  await refresh('outage')
  issuer.isDown = true
  matches(t, await refresh('outage'), { keys: 1, failure: /returned status 503$/ })
  t.equal((await whoami(await issuer.sign())).status, 200)
  issuer.keys.unshift(await createKey())
  const [token, requests] = [await issuer.sign(), issuer.requests.length]
  matches(t, await whoami(token), { status: 503, headers: { 'retry-after': '5' }, body: { code: 'ISSUER_UNAVAILABLE', issuer: 'outage' } })
  t.ok(issuer.requests.length <= requests + 1)
  t.match((await node.get('/metrics', admin)).text, /^changewell_issuer_up\{issuer="outage"\} 0$/m)
  await refresh('outage')
  t.equal(logs.filter(({ issuer, msg }) => issuer === 'outage' && msg.startsWith('cannot load')).length, 1, 'logs the outage once')
  issuer.isDown = false
  matches(t, await refresh('outage'), { keys: 2, failure: null })
  t.equal((await whoami(token)).status, 200)
})

test('loads missing and old keys without a request', async (t) => {
  const [{ node, setIssuer }, issuer] = [await startJwtNode(t), await startIssuer(t)]
  await setIssuer('idle', { ...issuer.settings, keysUrl: `${issuer.url}/keys` })
  const { jwt } = node.app
  await jwt.refreshKeys()
  await jwt.refreshKeys()
  t.equal(issuer.requests.length, 1)
  const { keyCache } = jwt.issuers.get('idle')!
  keyCache.loadedAt = new Date(Date.now() - 300_000)
  keyCache.endPause()
  await jwt.refreshKeys()
  t.equal(issuer.requests.length, 2)
})

test('verifies the issuer with its CA, and sends the token for the keys only to the configured host', async (t) => {
  const ca = authority()
  const issuer = await startIssuer(t, leaf(ca))
  await register('private', issuer)
  matches(t, await refresh('private'), { keys: 0, failure: /UNABLE_TO_VERIFY_LEAF_SIGNATURE/ })
  await register('private', issuer, { ca: ca.certificate, keysToken: 'reader' })
  t.equal((await whoami(await issuer.sign())).status, 200)
  t.strictSame(issuer.requests.map(({ headers }) => headers.authorization), ['Bearer reader', 'Bearer reader'])

  const url: string = await serve(t, (_request, response) => response.end(JSON.stringify({ issuer: url, jwks_uri: `${issuer.url}/keys` })))
  await setIssuer('elsewhere', { url, audience: 'changewell', ca: ca.certificate, keysToken: 'reader' })
  matches(t, await refresh('elsewhere'), { keys: 1 })
  t.equal(issuer.requests.at(-1)!.headers.authorization, undefined)
})

test('explains unusable responses of an issuer, and follows no redirect', async (t) => {
  const other = await startIssuer(t)
  let respond: RequestListener = () => {}
  const url = await serve(t, (request, response) => respond(request, response))
  await setIssuer('broken', { url, audience: 'changewell' })
  const json = (body: object): RequestListener => (_request, response) => (
    response.end(JSON.stringify({ issuer: url, jwks_uri: url, ...body })))
  const cases: Array<[RequestListener, string]> = [
    [(_request, response) => response.writeHead(302, { location: `${other.url}/keys` }).end(), 'returned status 302'],
    [(_request, response) => response.end('<html>'), 'returned no JSON'],
    [(_request, response) => response.end('null'), 'names the issuer null'],
    [(_request, response) => response.end(' '.repeat(600_000)), 'more than 524288 bytes'],
    [({ socket }) => socket.destroy(), 'ECONNRESET'],
    [json({ issuer: `${url}/` }), `names the issuer "${url}/"`],
    [json({ jwks_uri: 'keys.json' }), 'must be a URL'],
    [json({}), 'no JSON Web Key Set'],
    [json({ keys: [null, 1, { kty: 'oct', k: 'c2VjcmV0' }, { kty: 'RSA' }] }), 'no public key'],
  ]
  for (const [listener, reason] of cases) {
    respond = listener
    matches(t, await refresh('broken'), { keys: 0, failure: containing(reason) }, reason)
  }
  t.strictSame(other.requests, [])
})

test('rejects invalid settings, and never shows secrets', async (t) => {
  const { settings } = await startIssuer(t)
  const { privateKey, jwk } = await createKey()
  const cases: Array<[object, string]> = [
    [{ audience: undefined }, '/audience'],
    [{ url: 'login' }, '/url'],
    [{ url: settings.url.replace('//', '//user:password@') }, '/url'],
    [{ keysUrl: settings.url.replace('http', 'ftp') }, '/keysUrl'],
    [{ keys: [await exportJWK(privateKey)] }, '/keys/0'],
    [{ keys: [jwk], keysUrl: settings.url }, '/keys'],
    [{ ca: 'ca.pem' }, '/ca'],
    [{ clientSecret: 'x' }, '/clientSecret'],
  ]
  for (const [changes, field] of cases) {
    matches(t, await node.put('/issuers/new', { ...settings, ...changes }, admin), { status: 400, body: { field } }, field)
  }
  for (const name of ['token', 'a:b', 'Corp']) t.equal((await node.put(`/issuers/${name}`, settings, admin)).status, 400, name)
  const saved = await node.put('/issuers/new', { ...settings, clientId: 'web', clientSecret: 'hush-1', keysToken: 'hush-2' }, admin)
  matches(t, saved.body, { name: 'new', nameClaim: 'email', hasClientSecret: true, hasKeysToken: true })
  for (const { text } of [saved, await node.get('/issuers', admin), await node.get('/audit', admin)]) {
    t.match(text, /"new"/)
    t.notMatch(text, /hush/)
  }
  matches(t, await node.put('/issuers/twin', { ...settings, audience: 'web' }, admin), { status: 400, body: { detail: /issuer "new"/ } })
  matches(t, await node.delete('/issuers/twin', admin), { status: 404, body: { code: 'ISSUER_NOT_FOUND' } })
})
