import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { run } from '../app/command.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, ClusterNode } from '../support/cluster/cluster.ts'
import { Proxy } from '../support/cluster/proxy.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

async function wipe (node: ClusterNode): Promise<void> {
  await node.kill()
  rmSync(node.dataDir, { recursive: true })
}

function reports (node: ClusterNode, reason: RegExp): Promise<unknown> {
  return waitFor(async () => reason.test(String((await node.get('/readyz')).body.detail)), `${reason}`)
}

const write = async (node: ClusterNode): Promise<number> => (await node.call('POST', '/tenants', { name: 'new' })).status

test('forms one cluster from one list, and takes a wiped first node back', async (t) => {
  const proxies = await Promise.all([1, 2, 3].map(() => Proxy.open(t)))
  const settings = { CHANGEWELL_PEERS: proxies.map(({ address }) => address.replace('127.0.0.1', 'localhost')).join(',') }
  const cluster = new Cluster(t, {})
  cluster.nodes.push(...proxies.map((proxy, at) => new ClusterNode(t, `node-${at}`, proxy, settings)))
  const [first, ...others] = cluster.nodes as [ClusterNode, ...ClusterNode[]]
  await Promise.all(cluster.nodes.map((node) => node.start()))
  await cluster.settled()
  await createCollection(first)
  await first.set('colour', 'blue')

  await wipe(first)
  await Promise.all(others.map((node) => node.kill()))
  await first.start()
  await reports(first, /needs all nodes in CHANGEWELL_PEERS/)
  t.equal(await write(first), 503)
  matches(t, await run(t, ['status', '--url', first.url]), { code: 1, stdout: /Start all nodes with the same/ })
  await Promise.all(others.map((node) => node.start()))
  await cluster.settled()
  t.equal((await first.get('/tenants/t/collections/c/keys/colour')).body.data, 'blue')
})

test('takes a wiped first node without a list out of service', async (t) => {
  const cluster = await Cluster.start(t, 2)
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode]
  await wipe(first)
  await first.start()
  await reports(first, /has created a second cluster/)
  t.equal(await write(first), 503)
  matches(t, await run(t, ['status', '--url', first.url]), { code: 1, stdout: /To see the first cluster/ })

  await Promise.all([first.kill('SIGTERM'), second.kill()])
  await first.start()
  t.equal(await write(first), 503, 'also after a restart without callers')

  await first.kill()
  rmSync(join(first.dataDir, 'second-cluster'))
  await first.start()
  t.equal(await write(first), 201, 'the operator can keep the cluster')
  await second.start()
  await waitFor(() => first.process.lines.some((line) => line.includes('rejected peer')), 'a call')
  t.equal((await first.get('/readyz')).status, 200, 'calls do not stop an older cluster with data')
})
