import Fastify from 'fastify'
import t from 'tap'
import { keysPath, startNodeWithCollection } from '../../../test/support/node.ts'
import { localReplica } from '../src/index.ts'
import changewell from '../src/fastify.ts'

t.test('the Fastify plugin opens a replica for the app, and closes it together with the app', async (t) => {
  const node = await startNodeWithCollection(t)
  await node.put(`${keysPath}/checkout`, { data: { currency: 'EUR' } })
  const app = Fastify()
  app.register(changewell, { url: node.url, tenant: 'acme' })
  app.get('/currency', async () => app.replica.collection('settings').get('checkout'))
  t.strictSame((await app.inject('/currency')).json(), { currency: 'EUR' })
  await app.close()
  t.equal(app.replica.status.state, 'closed')
})

t.test('the Fastify plugin provides a given replica, and closes it', async (t) => {
  const { replica } = await localReplica({})
  const app = Fastify()
  await app.register(changewell, { replica })
  t.equal(app.replica, replica)
  await app.close()
  t.equal(replica.status.state, 'closed')
})
