import { test } from 'tap'
import { StreamReader } from '../feeds/stream-reader.ts'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { ask, keyPair } from '../tls/https.ts'
import { bearer, files } from './files.ts'
import { secure, withSecret } from './secured.ts'

test('switches authentication on once, ends anonymous reads, and stays on after a restart', async (t) => {
  const node = await startNode(t)
  t.equal((await node.post('/auth/enable', {}, { origin: node.url })).body.code, 'GRANT_REFUSED', 'refuses a web page')
  t.equal((await node.post('/auth/enable', '{}', { 'content-type': 'text/plain' })).status, 415, 'refuses a form')
  t.equal((await node.put('/rules/user:ann', { admin: true })).body.code, 'AUTH_NOT_ENABLED')
  const stream = await StreamReader.open(t, `${node.url}/changes`, { framing: 'sse' })
  const poll = node.get('/changes?block=60')
  await waitFor(() => node.app.feed.waiters.size === 1, 'the long poll')
  const answers = await Promise.all([1, 2, 3].map(() => node.post('/auth/enable', {})))
  t.strictSame(answers.map(({ status }) => status).sort(), [201, 401, 401])
  await stream.ended
  t.strictSame([stream.problem?.code, (await poll).body.code], ['RIGHTS_CHANGED', 'RIGHTS_CHANGED'])
  const admin = withSecret(answers.find(({ status }) => status === 201)!.body.secret)
  await node.app.close()
  const restarted = await startNode(t, { dataDir: node.app.config.dataDir })
  t.match((await restarted.get('/changes')).headers['www-authenticate'], /^Bearer realm=/)
  t.strictSame((await restarted.get('/whoami', admin)).body, { identity: 'token:admin', read: ['*'], write: ['*'], admin: true, metrics: true })
  t.equal((await restarted.get('/readyz')).status, 200)
})

test('gives the first token only to a caller with all rights if the node has files', async (t) => {
  const identities = { ops: { admin: true }, root: { read: ['*'], write: ['*'], admin: true, metrics: true } }
  const node = await startNode(t, files(t, { tokens: ['ops', 'root'], policy: { identities } }).config)
  t.equal((await node.post('/auth/enable', {}, bearer('ops'))).body.code, 'GRANT_REFUSED')
  t.equal((await node.post('/auth/enable', {}, bearer('root'))).status, 201)
})

test('gives a client certificate only the rights of its rule', async (t) => {
  const [servers, clients, pem] = [authority('Server CA'), authority('Client CA'), new PemFolder(t)]
  const { node, admin } = await secure(t, { ...pem.server(leaf(servers)), ...pem.clients([clients], 'optional') })
  const options = { ca: servers.certificate, ...keyPair(leaf(clients, { commonName: 'web' })) }
  t.equal((await ask(node.port, '/tenants', options)).status, 403)
  await node.put('/rules/user:web', { read: ['acme'], write: ['acme'] }, admin)
  t.equal((await ask(node.port, '/tenants', options)).status, 200)
  const create = async (expiresSeconds: number): Promise<number> => (
    (await ask(node.port, '/tokens', { ...options, method: 'POST', body: { name: 'job', read: ['acme'], expiresSeconds } })).status)
  t.strictSame([await create(30_000 * 86_400), await create(60)], [403, 201], 'its tokens end with the certificate')
})

test('refuses tokens and rules in cluster version 1, and changes settings without a record', async (t) => {
  const node = await startNode(t, { ...files(t, { tokens: ['ann'] }).config, clusterVersionMax: 1 })
  const ann = bearer('ann')
  const answers = [
    await node.post('/auth/enable', {}, ann), await node.post('/tokens', { name: 'a', admin: true }, ann), await node.put('/rules/user:a', { admin: true }, ann),
  ]
  t.strictSame(answers.map(({ body }) => body.code), Array(3).fill('CLUSTER_VERSION_TOO_LOW'))
  t.equal((await node.put('/cluster/settings', { historyDays: 7 }, ann)).status, 200)
  t.strictSame((await node.get('/audit', ann)).body, { records: [], next: null })
})
