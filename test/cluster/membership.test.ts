import { readdir, rm } from 'node:fs/promises'
import t from 'tap'
import { Clients, createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { hasOnlyStore } from '../support/features.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

t.test('grows from one node to five and shrinks to one under load', async (t) => {
  const cluster = await Cluster.start(t, 1)
  const [first] = cluster.nodes as [typeof cluster.nodes[0]]
  await createCollection(first)
  const clients = Clients.start(cluster, 3)
  await clients.waitForWrites(20)
  for (let n = 0; n < 4; n++) {
    // A node can join through any member.
    await cluster.add({ CHANGEWELL_JOIN: cluster.nodes[n]!.proxy.address })
    await cluster.settled()
    await clients.waitForWrites(10)
  }
  t.strictSame((await first.view()).members.map(({ state }) => state), Array(5).fill('voter'))
  await cluster.checksum()

  // Removes the leader and a follower alternately. A leader must transfer its leadership before its removal.
  for (let n = 0; n < 4; n++) {
    const leader = await cluster.leader()
    const gone = n % 2 === 0 ? leader : cluster.up.find((node) => node !== leader)!
    const asked = cluster.up.find((node) => node !== gone)!
    const { status, body } = await asked.call('DELETE', `/cluster/members/${gone.id}`)
    t.equal(status, 204, JSON.stringify(body))
    await waitFor(async () => /removed from the cluster/.test(String((await gone.get('/readyz')).body.detail)), 'the removed node to report its removal')
    const refused = await gone.put('k', 1)
    matches(t, refused, { status: 503, body: { code: 'NO_LEADER', detail: /removed from the cluster/ } })
    await gone.kill('SIGTERM')
    await cluster.settled()
    await clients.waitForWrites(10)
  }
  t.equal(cluster.up.length, 1)
  await clients.stopAndCheck(t)
})

t.test('replaces two nodes at once, adds a replica, and changes roles', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const leader = await cluster.leader()
  await createCollection(leader)
  const clients = Clients.start(cluster, 2)
  const [c, d] = await cluster.followers()
  const [e, f] = await Promise.all([
    cluster.add({ CHANGEWELL_JOIN: leader.proxy.address }), cluster.add({ CHANGEWELL_JOIN: leader.proxy.address }),
  ])
  await cluster.settled()
  const removed = await Promise.all([c!, d!].map((node) => leader.call('DELETE', `/cluster/members/${node.id}`)))
  t.strictSame(removed.map(({ status }) => status), [204, 204])
  await Promise.all([c!.kill(), d!.kill()])
  matches(t, await e.set('k', 1), { status: 201 })

  const replica = await cluster.add({ CHANGEWELL_JOIN: f.proxy.address, CHANGEWELL_ROLE: 'replica' })
  await cluster.settled()
  matches(t, await replica.get('/tenants/t/collections/c/keys/k'), { status: 200, body: { data: 1 } }, 'a replica serves linearizable reads')
  matches(t, await replica.set('k', 2), { status: 200 }, 'a replica forwards writes')
  const promoted = await leader.call('PUT', `/cluster/members/${replica.id}`, { role: 'voter' })
  matches(t, promoted, { status: 200, body: { role: 'voter', state: 'voter' } })
  const demoted = await leader.call('PUT', `/cluster/members/${replica.id}`, { role: 'replica' })
  matches(t, demoted, { status: 200, body: { role: 'replica', state: 'replica' } })

  const to = [leader, e, f].find((node) => node !== leader)!
  matches(t, await leader.call('PUT', '/cluster/leader', { id: to.id }), { status: 200, body: { leader: to.id } })
  t.equal(await cluster.leader(), to)
  const follower = [leader, e, f].find((node) => node !== to)!
  matches(t, await follower.call('PUT', '/cluster/leader', { from: follower.id }), { status: 200, body: { leader: to.id } })
  t.equal(await cluster.leader(), to, 'the leader does not change if `from` is a follower')
  const transferred = await follower.call('PUT', '/cluster/leader', {})
  matches(t, transferred, { status: 200, body: { leader: (await cluster.leader()).id } }, 'any node accepts a leadership transfer and returns the new leader')
  t.not(transferred.body.leader, to.id)
  const newLeader = cluster.byId(transferred.body.leader as string)
  const next = await newLeader.call('PUT', '/cluster/leader', { from: newLeader.id })
  matches(t, next, { status: 200, body: { leader: (await cluster.leader()).id } })
  t.not(next.body.leader, newLeader.id)
  const { status, body } = await leader.get('/tenants/_system/collections/nodes/keys')
  t.equal(status, 200)
  const ids = (body.keys as { data: { id: string } }[]).map(({ data }) => data.id)
  t.strictSame(ids.sort(), cluster.up.map(({ id }) => id).sort())
  await clients.waitForWrites(10)
  await clients.stopAndCheck(t)
})

t.test('never reuses the id of a removed node, and assigns a new id to a node that lost its data', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const leader = await cluster.leader()
  await createCollection(leader)
  const clients = Clients.start(cluster, 2)
  await clients.waitForWrites(10)
  const [lost] = await cluster.followers()
  await lost!.kill()
  // Delete everything except the file with the node id.
  for (const name of await readdir(lost!.dataDir)) {
    if (name !== 'node-id') await rm(`${lost!.dataDir}/${name}`, { recursive: true })
  }
  const old = lost!.id
  await lost!.start({ CHANGEWELL_JOIN: leader.proxy.address })
  await waitFor(async () => (await lost!.get('/readyz')).status === 200, 'a new voter')
  const { id } = await lost!.view()
  t.not(id, old)
  const advice = new RegExp(`if the previous id stays in the member list, run: changewell member remove ${old}".*node lost its data`)
  t.ok(lost!.process.lines.some((line) => advice.test(line)))
  matches(t, await leader.get(`/cluster/members/${old}`), { status: 404 })
  matches(t, await leader.call('DELETE', `/cluster/members/${old}`), { status: 204 }, 'a script can still remove the old id')
  matches(t, await leader.call('POST', '/cluster/members?wait=0', { id: old, peerAddress: 'a:1', apiAddress: 'a:2' }), {
    status: 410, body: { code: 'NODE_REMOVED' },
  })
  await waitFor(async () => (await leader.call('PUT', '/cluster/leader', { id })).status === 200, 'a transfer')
  if (!hasOnlyStore()) {
    const metrics = await (await fetch(`${lost!.url}/metrics`)).text()
    t.match(metrics, /^changewell_consumers\{state="current"\} 0$/m, 'the node watches the consumers with its new id')
  }
  await clients.waitForWrites(10)
  await clients.stopAndCheck(t)
})

t.test('keeps two clusters separate even if their nodes advertise each other\'s addresses', async (t) => {
  // With three nodes, the other two are still a majority when one node advertises a wrong address.
  const a = await Cluster.start(t, 3)
  const b = await Cluster.start(t, 3)
  await Promise.all([a, b].map((cluster) => createCollection(cluster.nodes[0]!)))
  const both = [a, b].map((cluster) => Clients.start(cluster, 2))
  const [one] = await a.followers()
  const [other] = await b.followers()
  // The two nodes advertise each other's addresses.
  await Promise.all([one!.kill(), other!.kill()])
  await Promise.all([
    one!.start({ CHANGEWELL_ADVERTISE: other!.proxy.address }),
    other!.start({ CHANGEWELL_ADVERTISE: one!.proxy.address }),
  ])
  for (const cluster of [a, b]) {
    const leader = await cluster.leader()
    t.match(String((await leader.set('k', 'x')).status), /^20[01]$/)
  }
  const [viewA, viewB] = await Promise.all([a, b].map(async (cluster) => (await cluster.leader()).view()))
  t.not(viewA!.clusterId, viewB!.clusterId)
  t.strictSame(viewA!.members.map(({ id }) => id).sort(), a.nodes.map(({ id }) => id).sort())
  t.strictSame(viewB!.members.map(({ id }) => id).sort(), b.nodes.map(({ id }) => id).sort())
  // Both nodes return to their own clusters when they advertise the correct addresses again.
  await Promise.all([one!.kill(), other!.kill()])
  await Promise.all([one!.start(), other!.start()])
  for (const clients of both) {
    await clients.waitForWrites(10)
    await clients.stopAndCheck(t)
  }
})
