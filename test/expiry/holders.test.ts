import { Agent, request } from 'node:http'
import t from 'tap'
import { secure, type Credentials } from '../auth/secured.ts'
import { convertToNewCluster } from '../support/convert-to-new-cluster.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNode } from '../support/node.ts'

const { node, admin, create } = await secure(t)
await node.post('/tenants', { name: 'acme' }, admin)
await node.post('/tenants/acme/collections', { name: 'settings' }, admin)
const rights = { read: ['acme'], write: ['acme'] }
const [ann, bob, blind] = [await create('ann', rights), await create('bob', rights), await create('blind', { write: ['acme'] })]

async function leaseWithKey (key: string, caller: Credentials): Promise<string> {
  const { id } = (await node.post('/leases', { ttlSeconds: 600 }, caller)).body
  await node.put(`${keysPath}/${key}`, { data: 1, lease: id }, caller)
  return id
}

const [own, hidden] = [await leaseWithKey('a', ann), await leaseWithKey('b', blind)]

t.test('treats the lease of another identity like an unknown one', async (t) => {
  const responses = await Promise.all([
    node.get(`/leases/${own}`, bob),
    node.delete(`/leases/${own}`, bob),
    ...[bob, admin].map((caller) => node.post(`/leases/${own}/renew`, undefined, caller)),
    ...[bob, admin].map((caller) => node.put(`${keysPath}/c`, { data: 1, lease: own }, caller)),
  ])
  t.strictSame(responses.map(({ body }) => body.code), Array(6).fill('LEASE_NOT_FOUND'))
})

t.test('lists own leases with readable keys, and all leases for an administrator', async (t) => {
  const list = async (caller: Credentials): Promise<any[]> => (await node.get('/leases', caller)).body.leases
  t.strictSame(await list(bob), [])
  matches(t, await list(ann), [{ id: own, holder: 'token:ann', keyCount: 1, keys: [{ key: 'a' }] }])
  matches(t, await list(blind), [{ id: hidden, keyCount: 1, keys: [] }])
  t.strictSame((await list(admin)).map(({ id }) => id), [own, hidden].sort())
})

t.test('renews on the fast path like Fastify, until the token is revoked', async (t) => {
  const caller = await create('fast', rights)
  const id = await leaseWithKey('fast', caller)
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.teardown(() => agent.destroy())
  let parsed = 0
  node.app.server.on('request', () => parsed++)
  const renew = (lease: string): Promise<[number, object, string]> => new Promise((resolve, reject) => {
    request(`${node.url}/leases/${lease}/renew`, { method: 'POST', headers: caller, agent }, (response) => {
      const { date, 'x-request-id': requestId, ...headers } = response.headers
      response.toArray().then((chunks) => resolve([response.statusCode!, headers, chunks.join('')]), reject)
    }).on('error', reject).end()
  })
  t.strictSame(await renew(id), await renew(id))
  t.equal(parsed, 1)
  t.equal((await renew(own))[0], 404)
  await node.delete('/tokens/fast', admin)
  t.equal((await renew(id))[0], 401)
})

t.test('lets only an administrator revoke a lease whose keys the holder can no longer write', async (t) => {
  await node.put('/tenants/acme', { name: 'secret' }, admin)
  const { status, text } = await node.delete(`/leases/${hidden}`, blind)
  t.strictSame([status, text.includes('secret')], [403, false])
  t.equal((await node.delete(`/leases/${hidden}`, admin)).body.deleted, 1)
  matches(t, (await node.get('/tenants/secret/collections/settings/keys/b/history', admin)).body.changes[0], {
    type: 'delete', lease: hidden, author: 'token:admin',
  })
})

t.test('keeps the leases in a cluster that is recovered from one node', async (t) => {
  await node.app.close()
  const { dataDir } = node.app.config
  await convertToNewCluster(dataDir)
  const recovered = await startNode(t, { dataDir })
  t.equal(recovered.app.database.leases.byId.get(own)?.term, 0, 'has no term of the previous cluster')
  t.equal((await recovered.post(`/leases/${own}/renew`, undefined, ann)).status, 200)
  t.equal((await recovered.delete(`/leases/${own}`, admin)).body.deleted, 1)
})
