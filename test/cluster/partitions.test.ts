import t from 'tap'
import { Clients, createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

/** Each test heals this cluster. Only the last one changes its settings. */
const cluster = await Cluster.start(t, 3)
await createCollection(cluster.nodes[0]!)

t.test('replaces an isolated leader, which follows the new leader after the partition', async (t) => {
  const clients = Clients.start(cluster, 3)
  for (let round = 0; round < 2; round++) {
    await clients.waitForWrites(20)
    const leader = await cluster.leader()
    cluster.isolate(leader)
    await waitFor(async () => (await leader.view()).leader === null, 'the leader to step down')
    const others = cluster.up.filter((node) => node !== leader)
    const next = await cluster.leader(others)
    t.not(next, leader)
    matches(t, await leader.get('/tenants/t/collections/c/keys/k0'), { status: 503 }, 'an isolated leader returns no stale data')
    await clients.waitForWrites(20)
    cluster.healAll()
    await waitFor(async () => (await leader.view()).leader !== null, 'the old leader to recognize the new leader')
  }
  await clients.stopAndCheck(t)
})

t.test('replaces a paused leader, which returns no stale data after it resumes', async (t) => {
  const clients = Clients.start(cluster, 3)
  await clients.waitForWrites(20)
  const leader = await cluster.leader()
  leader.process.child.kill('SIGSTOP')
  const others = cluster.nodes.filter((node) => node !== leader)
  const next = await cluster.leader(others)
  for (let n = 0; n < 10; n++) t.match(String((await next.set('during', n)).status), /^20[01]$/)
  leader.process.child.kill('SIGCONT')
  const read = await leader.get('/tenants/t/collections/c/keys/during')
  matches(t, read.body, read.status === 200 ? { data: 9 } : { code: 'NO_LEADER' }, 'the resumed leader returns no stale data')
  await waitFor(async () => (await leader.view()).leader === (await cluster.leader(others)).id, 'the old leader to recognize the new leader')
  await clients.waitForWrites(20)
  await clients.stopAndCheck(t)
})

t.test('keeps accepting writes when links fail in one direction', async (t) => {
  // The election timeout is long, so that only the partitions in this test cause elections.
  matches(t, await cluster.nodes[0]!.write('PUT', '/cluster/settings', { heartbeatMs: 100, electionMs: 4000 }), { status: 200 })
  const clients = Clients.start(cluster, 2)
  const leader = await cluster.leader()
  const [isolated] = await cluster.followers()
  const { term } = await leader.view()
  // The follower can send messages, but receives none.
  isolated!.proxy.cut('*')
  await waitFor(async () => (await isolated!.view()).leader === null, 'the follower to lose the leader')
  await clients.waitForWrites(50)
  t.equal((await leader.view()).term, term, 'the other nodes keep their leader and term')
  isolated!.proxy.healAll()
  await waitFor(async () => (await isolated!.view()).leader === leader.id, 'the follower to find the leader')
  t.equal((await leader.view()).term, term)

  // The leader receives messages, but the other nodes receive nothing from the leader.
  for (const node of cluster.nodes) if (node !== leader) node.proxy.cut(leader.id)
  await waitFor(async () => (await cluster.leader(cluster.up.filter((node) => node !== leader))) !== leader, 'another leader')
  await clients.waitForWrites(20)
  cluster.healAll()
  await clients.stopAndCheck(t)
})
