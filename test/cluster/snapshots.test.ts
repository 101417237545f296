import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { newRecipient } from '../sealed/keys.ts'
import { Clients, createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

/** With these limits, a few writes are enough to compact the log. */
const smallLog = { CHANGEWELL_LOG_SEGMENT_BYTES: '65536', CHANGEWELL_FLUSH_LOG_BYTES: '65536' }

t.test('sends a snapshot to a follower that missed compacted entries', async (t) => {
  const cluster = await Cluster.start(t, 3, smallLog)
  const leader = await cluster.leader()
  await createCollection(leader)
  const [away, other] = await cluster.followers()
  await away!.kill()
  const { body: recipient } = await other!.call('PUT', '/tenants/t/recipients/app', { publicKey: newRecipient('app').publicKey })
  const filler = 'x'.repeat(20_000)
  for (let n = 0; n < 60; n++) await leader.set(`filler-${n % 5}`, filler)
  const clients = Clients.start(cluster, 2)
  await clients.waitForWrites(20)
  await away!.start()
  await waitFor(async () => (await away!.get('/readyz')).status === 200, 'the follower to become ready', 60)
  await waitFor(() => away!.process.lines.some((line) => line.includes('snapshot installed')), 'the snapshot to be installed')
  t.match(readdirSync(join(leader.dataDir, 'snapshots/made'), { recursive: true }).join(), /\.sst/, 'the leader sends its tables')
  await clients.waitForWrites(20)
  await clients.stopAndCheck(t)

  // The follower can become the leader and serve the data from the snapshot.
  matches(t, await leader.call('PUT', '/cluster/leader', { id: away!.id }), { status: 200 })
  matches(t, await away!.get('/tenants/t/collections/c/keys/filler-1'), { status: 200, body: { data: filler } })
  t.strictSame((await away!.get('/tenants/t/recipients')).body, { recipients: [recipient] })
})

t.test('adds a node even if it crashes while it fetches or installs its first snapshot', async (t) => {
  const cluster = await Cluster.start(t, 1, { ...smallLog, CHANGEWELL_SNAPSHOT_BYTES_PER_SECOND: '1048576' })
  const [first] = cluster.nodes as [typeof cluster.nodes[0]]
  await createCollection(first)
  for (let n = 0; n < 150; n++) await first.set(`filler-${n}`, 'x'.repeat(20_000))
  const second = await cluster.add({ CHANGEWELL_JOIN: first.proxy.address })
  await waitFor(() => second.process.lines.some((line) => line.includes('snapshot fetching')), 'the transfer to start')
  await second.kill()
  await second.start({ CHANGEWELL_JOIN: first.proxy.address })
  await waitFor(() => second.process.lines.some((line) => line.includes('snapshot installing')), 'the installation to start', 60)
  await second.kill()
  await second.start({ CHANGEWELL_JOIN: first.proxy.address })
  const clients = Clients.start(cluster, 2)
  await cluster.settled()
  await clients.waitForWrites(10)
  await clients.stopAndCheck(t)
  matches(t, await second.get('/tenants/t/collections/c/keys/filler-149'), { status: 200 })
  const { body } = await second.get('/changes?limit=1000')
  const revisions = (body.changes as { revision: number }[]).map(({ revision }) => revision)
  t.ok(revisions.length > 152)
  t.strictSame(revisions, revisions.map((_, at) => at + 1))
})

t.test('the snapshot for a new node lists this node as a member', async (t) => {
  const cluster = await Cluster.start(t, 1, smallLog)
  const [first] = cluster.nodes as [typeof cluster.nodes[0]]
  await createCollection(first)
  for (let n = 0; n < 60; n++) await first.set(`filler-${n % 5}`, 'x'.repeat(20_000))
  const clients = Clients.start(cluster, 2)
  for (let n = 0; n < 2; n++) {
    await cluster.add({ CHANGEWELL_JOIN: first.proxy.address })
    // The snapshot that was created for the first new node does not list the second new node.
    await cluster.settled()
    await clients.waitForWrites(10)
  }
  await clients.stopAndCheck(t)
})
