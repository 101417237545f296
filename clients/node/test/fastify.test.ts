import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import Fastify from 'fastify'
import t from 'tap'
import { matches } from '../../../test/support/matches.ts'
import { keysPath, startNodeWithCollection, type TestNode } from '../../../test/support/node.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { localReplica, openReplica, type RequestCounts } from '../src/index.ts'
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

t.test('the Fastify plugin reports the requests of the app, without probes and long streams', async (t) => {
  const node = await startNodeWithCollection(t)
  const app = Fastify({ forceCloseConnections: true })
  t.teardown(() => app.close())
  app.addHook('onRequest', async ({ url }, reply) => { if (url === '/private') await reply.code(401).send() })
  await app.register(changewell, { url: node.url, tenant: 'acme', countRequests: true })
  const outlast = (): Promise<void> => sleep(1100)
  const client = new AbortController()
  for (const path of ['/', '/health', '/health/records']) app.get(path, async () => 'ok')
  app.get('/error', async () => { throw new Error('no database') })
  app.get('/slow', () => outlast().then(() => 'ok'))
  app.get('/hanging', () => { void outlast().then(() => client.abort()) })
  app.get('/download', () => Readable.from(async function * () { yield await outlast().then(() => 'ok') }()))
  app.get('/events', (_request, reply) => {
    reply.hijack().raw.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: 1\n\n')
    void outlast().then(() => reply.raw.end())
  })
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  const get = (path: string, options?: RequestInit) => fetch(url + path, options).then((response) => response.text())

  await Promise.all([get('/health?full'), get('/metrics'), get('/', { headers: { 'user-agent': 'kube-probe/1.31' } })])
  await Promise.all([
    ...['/', '/health/records', '/error', '/missing', '/private', '/slow', '/download', '/events'].map((path) => get(path)),
    t.rejects(get('/hanging', { signal: client.signal }), { name: 'AbortError' }),
  ])
  t.strictSame(await reportedCounts(node, 9), { total: 9, failed: 1, refused: 2, slow: 2 })
})

t.test('the Fastify plugin counts for a given replica, unless that has its own counters', async (t) => {
  const node = await startNodeWithCollection(t)
  const [app, other] = [Fastify(), Fastify()]
  t.teardown(() => Promise.all([app.close(), other.close()]))
  await app.register(changewell, { replica: await openReplica({ url: node.url, tenant: 'acme' }), countRequests: true })
  await (await fetch(await app.listen({ host: '127.0.0.1', port: 0 }))).text()
  matches(t, await reportedCounts(node, 1), { total: 1, refused: 1 })

  const consumer = { requests: () => ({ total: 1 }) }
  other.register(changewell, { url: node.url, tenant: 'acme', consumer, countRequests: true })
  await t.rejects(async () => await other.ready(), /already counts requests/)
})

/** Each write causes a report. */
async function reportedCounts (node: TestNode, total: number): Promise<RequestCounts> {
  let counts: RequestCounts | undefined
  await waitFor(async () => {
    await node.put(`${keysPath}/time`, { data: Date.now() })
    counts = (await node.get('/tenants/acme/consumers')).body.consumers[0]?.requests
    return (counts?.total ?? 0) >= total
  }, `${total} requests`)
  return counts!
}
