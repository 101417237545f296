import t from 'tap'
import { createCollection } from '../../test/support/cluster/clients.ts'
import { Cluster } from '../../test/support/cluster/cluster.ts'
import { Client } from '../node/src/index.ts'
import { hasDataOf, testClients, testWriters } from './case.ts'
import { FaultProxy, hangUp } from './fault-proxy.ts'
import { languages } from './languages.ts'

// All cases use one cluster and kill its leader, so they cannot run at the same time.
t.jobs = 1

const cluster = await Cluster.start(t, 3)
await createCollection(cluster.nodes[0]!)

testClients('follows changes on another URL if its node is killed', async (t, adapter, { name }) => {
  const proxies = await Promise.all(cluster.nodes.map(({ url }) => FaultProxy.open(t, url)))
  const replica = await adapter.open(t, { urls: proxies.map(({ url }) => url), tenant: 't' })
  const used = cluster.nodes[proxies.findIndex(({ positions }) => positions.length > 0)]!
  await used.kill()
  const { url } = await cluster.leader()
  await replica.reached((await new Client({ url, tenant: 't' }).put('c', 'key-0', name)).revision)
  await hasDataOf(t, replica, url, 't')
  await used.start()
}, languages.filter(({ onlyReads }) => onlyReads))

testWriters('loses no write and no change if the leader is killed', async (t, adapter) => {
  const urls = cluster.nodes.map(({ url }) => url)
  const replica = await adapter.open(t, { urls, tenant: 't' })
  const texts = new Map<string, string>()
  const write = async (): Promise<void> => {
    for (let n = 0; n < 30; n++) {
      const [key, text] = [`key-${n % 20}`, String(n)]
      await replica.call('put', { collection: 'c', key, text })
      texts.set(key, text)
    }
  }
  await write()
  const leader = await cluster.leader()
  await leader.kill()
  await write()
  await hasDataOf(t, replica, cluster.up[0]!.url, 't')
  await leader.start()
  await write()
  await hasDataOf(t, replica, leader.url, 't')
  t.strictSame(new Map((await replica.dump()).map(({ key, text }) => [key, text])), texts)
})

testWriters('uses the addresses of the members if the configured URL fails', async (t, adapter) => {
  const { url } = await cluster.leader()
  const proxy = await FaultProxy.open(t, url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: 't' })
  // The stream starts with the members.
  await replica.reached((await new Client({ url, tenant: 't' }).put('c', 'key-0', 'proxied')).revision)
  proxy.fault = hangUp
  await replica.call('put', { collection: 'c', key: 'key-0', text: '"direct"' })
  proxy.disconnect()
  await hasDataOf(t, replica, url, 't')
})
