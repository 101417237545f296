import { rm } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'

/** Separates the steps of a change by a round trip that is long enough to act between them. */
function delayPeers ({ nodes }: Cluster): void {
  for (const { proxy } of nodes) {
    for (const { id } of nodes) proxy.routes.set(id, { delayMs: 100 })
  }
}

/** The growing pauses of `waitFor` would miss the first moments of a ready node. */
async function pollUntilOk (node: ClusterNode, path: string): Promise<void> {
  const signal = AbortSignal.timeout(60_000)
  while ((await node.get(path)).status !== 200) await sleep(10, undefined, { signal })
}

t.test('survives the loss of the leader as soon as a replaced node is ready', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const leader = await cluster.leader()
  const [replaced] = await cluster.followers() as [ClusterNode]
  await createCollection(leader)
  await replaced.kill()
  await rm(replaced.dataDir, { recursive: true })
  delayPeers(cluster)
  await replaced.start({ CHANGEWELL_JOIN: leader.proxy.address })
  await pollUntilOk(replaced, '/readyz')
  await leader.kill()
  const { members } = await replaced.view()
  t.strictSame(members.map(({ id, state }) => `${id} ${state}`), cluster.nodes.map(({ id }) => `${id} voter`).sort())
  matches(t, await replaced.set('k', 1), { status: 201 })
})

t.test('survives the loss of the first voter as soon as two new voters are ready', async (t) => {
  const cluster = await Cluster.start(t, 1)
  const first = await cluster.leader()
  await createCollection(first)
  const addReplica = () => cluster.add({ CHANGEWELL_JOIN: first.proxy.address, CHANGEWELL_ROLE: 'replica' })
  const replicas = await Promise.all([addReplica(), addReplica()])
  for (const node of replicas) await pollUntilOk(node, '/readyz')
  delayPeers(cluster)
  const promote = ({ id }: ClusterNode) => first.call('PUT', `/cluster/members/${id}?wait=0`, { role: 'voter' })
  await Promise.all(replicas.map(promote))
  // A node that has this key knows its new role, and is no longer ready as a replica.
  await first.set('promoted', true)
  for (const node of replicas) {
    await pollUntilOk(node, '/tenants/t/collections/c/keys/promoted?consistency=local')
    await pollUntilOk(node, '/readyz')
  }
  await first.kill()
  matches(t, await replicas[0].set('k', 1), { status: 201 })
})

t.test('gives no vote to a replica that has just lost its network', async (t) => {
  const cluster = await Cluster.start(t, 1)
  const first = await cluster.leader()
  await createCollection(first)
  const replica = await cluster.add({ CHANGEWELL_JOIN: first.proxy.address, CHANGEWELL_ROLE: 'replica' })
  await pollUntilOk(replica, '/readyz')
  const setRole = (role: string, wait: number) => first.call('PUT', `/cluster/members/${replica.id}?wait=${wait}`, { role })
  for (const role of ['voter', 'replica']) matches(t, await setRole(role, 60), { status: 200, body: { state: role } })

  cluster.isolate(replica)
  matches(t, await setRole('voter', 1), { status: 202, body: { state: 'catching up' } })
  matches(t, await first.put('k', 1), { status: 201 })
  cluster.healAll()
  matches(t, await setRole('voter', 60), { status: 200, body: { state: 'voter' } })
})
