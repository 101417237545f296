import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { kubernetesApiServer } from '../../../app/config.ts'
import { PodIssuer } from '../../../plugins/auth/jwt/pod-issuer.ts'
import { authority } from '../../support/certificates.ts'
import { createKey, startIssuer } from '../../support/issuer.ts'
import { containing, matches } from '../../support/matches.ts'
import { startNode } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { admin, startJwtNode, withToken } from './node.ts'
import { startPodIssuer } from './pod.ts'

const identity = 'kubernetes:system:serviceaccount:shop:web'
const refreshPath = '/issuers/kubernetes/refresh'

test('gives a pod the rights of its rules, and rejects a token with another audience', async (t) => {
  const pods = await startPodIssuer(t)
  const { setRule, whoami, logs } = await startJwtNode(t, pods.config)
  const token = await pods.sign()
  matches(t, (await whoami(token)).body, { code: 'FORBIDDEN', identity })
  await setRule(`user:${identity}`, { read: ['acme/web'] })
  await setRule('claim:kubernetes:kubernetes.io/namespace=shop', { read: ['acme/common'] })
  matches(t, (await whoami(token)).body, { identity, read: ['acme/common', 'acme/web'] })
  t.equal((await whoami(await pods.sign({ aud: pods.url }))).status, 401)
  matches(t, logs.find(({ msg }) => msg === 'JWT rejected'), {
    sub: 'system:serviceaccount:shop:web', reason: containing('Mount a projected serviceAccountToken with the audience "changewell"'),
  })
})

test('follows new keys and its own new token, and sends this token only to the API server', async (t) => {
  const publicIssuer = await startIssuer(t)
  const pods = await startPodIssuer(t, publicIssuer.url)
  const { node, setRule, whoami } = await startJwtNode(t, pods.config)
  await setRule(`user:${identity}`, { read: ['acme'] })
  const old = await pods.sign()
  t.equal((await whoami(old)).status, 200)
  pods.apiServer.keys = [await createKey()]
  writeFileSync(join(pods.directory, 'token'), 'renewed\n')
  await node.post(refreshPath, {}, admin)
  t.equal(pods.apiServer.requests.at(-1)!.headers.authorization, 'Bearer renewed')
  t.equal((await whoami(await pods.sign())).status, 200)
  t.equal(node.app.jwt.cached(old), null)

  const failure = async (): Promise<string> => (await node.post(refreshPath, {}, admin)).body.status.failure
  pods.apiServer.respond = (_request, response) => response.writeHead(302, { location: `${publicIssuer.url}/keys` }).end()
  t.match(await failure(), /returned status 302/)
  const { length } = pods.apiServer.requests
  writeFileSync(join(pods.directory, 'ca.crt'), authority('Other CA').certificate)
  t.match(await failure(), /failed \(UNABLE_TO_VERIFY/)
  t.strictSame([pods.apiServer.requests.length, publicIssuer.requests.length], [length, 0])
})

test('starts while the API server is down, and keeps the keys during a later outage', async (t) => {
  const pods = await startPodIssuer(t)
  pods.apiServer.isDown = true
  const { node, setRule, whoami } = await startJwtNode(t, pods.config)
  await setRule(`user:${identity}`, { read: ['acme'] })
  matches(t, await whoami(await pods.sign()), { status: 503, body: { code: 'ISSUER_UNAVAILABLE' } })
  matches(t, (await node.get('/issuers', admin)).body.issuers, [{ name: 'kubernetes', status: { keys: 0, failure: /status 503/ } }])
  for (const isDown of [false, true]) {
    pods.apiServer.isDown = isDown
    await node.post(refreshPath, {}, admin)
    t.equal((await whoami(await pods.sign())).status, 200)
  }
})

test('does not switch authentication on, and refuses to change the issuer', async (t) => {
  const pods = await startPodIssuer(t)
  const node = await startNode(t, pods.config)
  t.equal((await node.post('/tenants', { name: 'open' })).status, 201)
  t.equal((await node.post('/tenants', { name: 'also' }, withToken(await pods.sign()))).status, 201)
  const first = withToken((await node.post('/auth/enable', {})).body.secret)
  const setting = 'CHANGEWELL_AUTH_SERVICE_ACCOUNTS'
  const settings = { url: pods.url, audience: 'changewell' }
  matches(t, (await node.get('/issuers', first)).body.issuers, [{ name: 'kubernetes', ...settings, setting, hasKeysToken: false }])
  const readOnly = { status: 409, body: { code: 'ISSUER_READ_ONLY', detail: containing(setting) } }
  matches(t, await node.put('/issuers/kubernetes', settings, first), readOnly)
  matches(t, await node.delete('/issuers/kubernetes', first), readOnly)
  matches(t, await node.put('/issuers/prod', settings, first), { status: 400, body: { detail: /already used by the issuer "kubernetes"/ } })
})

for (const [name, audience] of [['prod', 'changewell'], ['kubernetes', 'changewell'], ['kubernetes', 'other'], ['prod', 'other']] as const) {
  test(`prefers the stored issuer ${name} with the audience ${audience}, until it is deleted`, async (t) => {
    const pods = await startPodIssuer(t)
    const dataDir = tempDir(t)
    const settings = { url: pods.url, audience, keys: [pods.apiServer.keys[0]!.jwk] }
    const before = await startJwtNode(t, { dataDir })
    await before.setIssuer(name, settings)
    for (const issuer of ['prod', 'kubernetes']) await before.setRule(`claim:${issuer}:kubernetes.io/namespace=shop`, { read: ['acme'] })
    await before.node.app.close()

    const { node, whoami, setIssuer, logs } = await startJwtNode(t, { dataDir, ...pods.config })
    const token = await pods.sign({ aud: ['changewell', audience] })
    const isIgnored = name === 'kubernetes' || audience === 'changewell'
    matches(t, (await whoami(token)).body, { identity: `${name}:system:serviceaccount:shop:web` })
    t.equal(logs.some(({ msg, issuer }) => msg.includes('SERVICE_ACCOUNTS ignored') && issuer === name), isIgnored)
    await setIssuer(name, settings)
    t.equal((await node.get('/issuers', admin)).body.issuers.length, isIgnored ? 1 : 2)
    t.equal((await node.delete(`/issuers/${name}`, admin)).status, 204)
    matches(t, (await whoami(token)).body, { identity })
  })
}

test('gives rights to a token that a pod has created, as long as the node has the setting', async (t) => {
  const pods = await startPodIssuer(t)
  const dataDir = tempDir(t)
  const { node, setRule, whoami } = await startJwtNode(t, { dataDir, ...pods.config })
  await setRule(`user:${identity}`, { read: ['acme'], write: ['acme'] })
  const { secret } = (await node.post('/tokens', { name: 'child', read: ['acme'] }, withToken(await pods.sign()))).body
  matches(t, (await whoami(secret)).body, { read: ['acme'] })
  await node.app.close()
  const after = await startJwtNode(t, { dataDir })
  t.strictSame([(await after.whoami(secret)).status, (await after.whoami(await pods.sign())).status], [403, 401])
})

test('explains a missing or unusable service account', async (t) => {
  const { apiServer, directory } = await startPodIssuer(t)
  await t.rejects(PodIssuer.open(kubernetesApiServer({}), directory), /does not run in a pod/)
  writeFileSync(join(directory, 'token'), 'text')
  await t.rejects(PodIssuer.open(apiServer.url, directory), /token contains no JWT/)
  writeFileSync(join(directory, 'ca.crt'), '\n')
  await t.rejects(PodIssuer.open(apiServer.url, directory), /ca\.crt is empty/)
  rmSync(join(directory, 'token'))
  await t.rejects(PodIssuer.open(apiServer.url, directory),
    /token cannot be read \(ENOENT\).*automountServiceAccountToken/)
  const variables = { KUBERNETES_SERVICE_HOST: '::1', KUBERNETES_SERVICE_PORT: '6443' }
  t.equal(kubernetesApiServer(variables), 'https://[::1]:6443')
})
