import { cp, rm } from 'node:fs/promises'
import t from 'tap'
import { Clients, createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const membersOf = async (node: ClusterNode) => (await node.view()).members.map(({ id, state }) => `${id} ${state}`)
const votersOf = (nodes: ClusterNode[]) => nodes.map(({ id }) => `${id} voter`).sort()
const ready = (node: ClusterNode) => waitFor(async () => (await node.get('/readyz')).status === 200, `${node.name} to be ready`, 60)

async function loseData (cluster: Cluster, node: ClusterNode): Promise<void> {
  await node.kill()
  await rm(node.dataDir, { recursive: true })
  await node.start({ CHANGEWELL_JOIN: cluster.up.map(({ proxy }) => proxy.address).join() })
}

t.test('survives the loss of each volume in turn, and of the leader during a catch-up', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const first = await cluster.leader()
  await createCollection(first)
  const clients = Clients.start(cluster, 2)
  await clients.waitForWrites(5)
  await loseData(cluster, first)
  await ready(first)
  t.strictSame(await membersOf(first), votersOf(cluster.nodes), 'a ready node has replaced its old id')

  const [second, third] = cluster.nodes.filter((node) => node !== first) as [ClusterNode, ClusterNode]
  const oldId = second.id
  for (let n = 0; n < 4; n++) await first.set(`large-${n}`, crypto.getRandomValues(new Uint8Array(30_000)).join())
  second.proxy.bytesPerSecondMax = 20_000
  await loseData(cluster, second)
  await waitFor(async () => (await membersOf(first)).includes(`${second.id} catching up`), 'the catch-up')
  const leader = await cluster.leader([first, third])
  await leader.kill()
  t.ok((await membersOf(leader === first ? third : first)).includes(`${oldId} voter`), 'the old id stays until the catch-up ends')
  await leader.start()
  second.proxy.bytesPerSecondMax = Infinity
  await ready(second)
  t.strictSame(await membersOf(second), votersOf(cluster.nodes), 'the next leader completes the replacement')

  const copy = tempDir(t)
  await third.kill()
  await cp(third.dataDir, copy, { recursive: true })
  await third.start()
  await loseData(cluster, third)
  await ready(third)
  await clients.waitForWrites(5)
  await clients.stopAndCheck(t)

  const returned = await cluster.add({ CHANGEWELL_NODE_NAME: third.name, CHANGEWELL_DATA_DIR: copy })
  await waitFor(async () => /removed from the cluster/.test(String((await returned.get('/readyz')).body.detail)), 'the refusal')
  t.strictSame(await membersOf(third), votersOf([first, second, third]), 'the old volume does not replace its successor')
})

t.test('two live nodes with one name and one client address never remove each other', async (t) => {
  const cluster = await Cluster.start(t, 2)
  const [a, b] = cluster.nodes as [ClusterNode, ClusterNode]
  const addTwin = async () => {
    const node = await cluster.add({ CHANGEWELL_NODE_NAME: 'twin', CHANGEWELL_JOIN: '127.0.0.1:1' })
    await node.kill()
    await node.start({ CHANGEWELL_JOIN: a.proxy.address, CHANGEWELL_ADVERTISE: `${node.proxy.address},config.example:9000` })
    return node
  }
  const older = await addTwin()
  await cluster.settled()
  matches(t, await a.call('PUT', '/cluster/leader', { id: a.id }), { status: 200 })
  older.proxy.cut(a.id)
  a.proxy.cut(older.id)
  await waitFor(async () => (await a.get(`/cluster/members/${older.id}`)).body.reachable === false, 'the lost connection')
  const newer = await addTwin()
  await ready(newer)
  t.strictSame(await membersOf(newer), votersOf(cluster.nodes), 'only the leader could not reach the older node')

  await createCollection(a)
  for (const twin of [older, newer]) {
    cluster.healAll()
    await waitFor(async () => (await a.call('PUT', '/cluster/leader', { id: twin.id })).status === 200, 'a transfer')
    cluster.isolate(twin)
    const others = cluster.nodes.filter((node) => node !== twin)
    const leader = await cluster.leader(others)
    await waitFor(async () => (await leader.get(`/cluster/members/${twin.id}`)).body.reachable === false, 'the lost connection')
    await b.set('k', twin.id)
  }
  cluster.healAll()
  await Promise.all(cluster.nodes.map(ready))
  await b.set('k', 'healed')
  t.strictSame(await membersOf(b), votersOf(cluster.nodes), 'partitions and elections remove no member')

  matches(t, await b.call('PUT', `/cluster/members/${newer.id}`, { role: 'replica' }), { status: 200 })
  await older.kill()
  await b.write('PUT', `/cluster/members/${newer.id}`, { role: 'voter' })
  t.strictSame(await membersOf(b), votersOf(cluster.nodes), 'a promoted replica replaces no member')
})
