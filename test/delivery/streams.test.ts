import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import t from 'tap'
import type { Consumer } from '../../model/consumer.ts'
import { bearer, files } from '../auth/files.ts'
import { pathOf, Service } from '../rollouts/service.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { startNode } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'

// The tests mostly wait until the time to reconnect has ended.
t.jobs = 4

const idOf = (name: string) => ({ 'changewell-consumer': name.padEnd(16, '-') })
const silentOf = (consumers: Consumer[]): string[] => consumers.filter(({ state }) => state === 'silent').map(({ name }) => name)

async function open (url: string, name: string, credentials = {}): Promise<IncomingMessage> {
  const headers = { accept: 'application/x-ndjson', ...idOf(name), ...credentials }
  const [response] = await once(get(url, { headers, agent: false }), 'response') as [IncomingMessage]
  if (response.statusCode !== 200) throw new Error(`the stream has status ${response.statusCode}`)
  return response.on('error', () => {}).resume()
}

t.test('counts only a stream that the consumer itself has lost', async (t) => {
  const node = await startNode(t, files(t, { tokens: ['ann', 'bob'] }).config)
  const [ann, bob] = [bearer('ann'), bearer('bob')]
  await node.post('/tenants', { name: 'acme' }, ann)
  await node.post('/tenants/acme/collections', { name: 'gone' }, ann)
  const report = (name: string, intervalSeconds = 600) => (
    node.post('/tenants/acme/consumers', { name, revision: 2, intervalSeconds }, { ...ann, ...idOf(name) }))
  const silent = async () => silentOf((await node.get('/tenants/acme/consumers', ann)).body.consumers)
  const feed = `${node.url}/changes?tenant=acme`
  for (const name of ['killed', 'imitated', 'validating', 'dismissed']) await report(name)
  await report('frozen', 1)
  await open(feed, 'frozen', ann)
  await open(feed, 'killed', bob)
  await open(`${feed}&collection=gone`, 'dismissed', ann)
  await node.delete('/tenants/acme/collections/gone', ann)
  const cut = [await open(feed, 'imitated', bob), await open(`${node.url}/tenants/acme/changes`, 'validating', ann)]
  for (const stream of cut) stream.destroy()
  await waitFor(() => node.app.feed.streams === 2, 'the end of three streams')
  const killed = await open(feed, 'killed', ann)
  killed.destroy()
  await waitFor(async () => (await silent()).includes('killed'), 'the killed consumer')
  t.strictSame(await silent(), ['frozen', 'killed'])
  await report('killed')
  t.strictSame(await silent(), ['frozen'], 'a later report counts')
})

t.test('lets only the consumers that arrive in a rush report later', async (t) => {
  const node = await startNode(t)
  for (const name of ['large', 'small']) await node.post('/tenants', { name })
  const report = async (tenant: string, name: string): Promise<number> => (
    (await node.post(`/tenants/${tenant}/consumers`, { name, revision: 1 }, idOf(name))).body.reportSeconds)
  await Promise.all(Array.from({ length: 49 }, (_, at) => report('large', `web-${at}`)))
  await report('small', 'web')
  const stream = await open(`${node.url}/changes?tenant=large`, 'web-0')
  node.app.feed.finiteStreams += 5000
  t.strictSame([await report('large', 'web-0'), await report('large', 'web-1'), await report('small', 'web')], [5, 10, 5])
  stream.destroy()
})

t.test('combines streams and reports of different nodes, also after the loss of one', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const leader = await cluster.leader()
  const [first, second] = cluster.nodes.filter((node) => node !== leader)
  await leader.call('POST', '/tenants', { name: 'acme' })
  const feed = '/changes?tenant=acme&since=1'
  await open(second!.url + feed, 'moved')
  for (const name of ['moved', 'killed']) {
    const body = JSON.stringify({ name, revision: 1, intervalSeconds: 600 })
    await fetch(`${leader.url}/tenants/acme/consumers`, { method: 'POST', body, headers: { 'content-type': 'application/json', ...idOf(name) } })
    const stream = await open(first!.url + feed, name)
    stream.destroy()
  }
  let silent: string[] = []
  const list = async () => (silent = silentOf((await leader.call('GET', '/tenants/acme/consumers')).body.consumers as Consumer[]))
  await waitFor(async () => (await list()).includes('killed'), 'the killed consumer')
  t.strictSame(silent, ['killed'])
  await second!.kill()
  t.strictSame(await list(), ['killed'])
})

t.test('aborts a rollout for a killed consumer, even if one that died earlier has a newer report', async (t) => {
  const node = await startNode(t)
  const service = await Service.create(node)
  const path = `${pathOf(service.canary)}/consumers`
  const consumers = async (): Promise<Consumer[]> => (await node.get(path)).body.consumers
  await node.post(path, { name: 'killed', inherit: true, revision: await node.revision(), intervalSeconds: 600 }, idOf('killed'))
  const stream = await open(`${node.url}/changes?tenant=${encodeURIComponent(service.canary)}`, 'killed')
  await service.report(service.canary, { name: 'earlier', intervalSeconds: 1 })
  await waitFor(async () => silentOf(await consumers()).length === 1, 'the earlier death')
  await service.start()
  await service.event('stage-started')
  stream.destroy()
  t.match((await service.event('aborted', '', 90)).reason, /^killed in \S+: stopped reporting/)
})
