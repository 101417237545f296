import t from 'tap'
import { StreamReader } from '../feeds/stream-reader.ts'
import { Clients, createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

await t.test('forwards the request id and the trace context to the leader', async (t) => {
  const cluster = await Cluster.start(t, 3, { CHANGEWELL_LOG_LEVEL: 'debug' })
  const leader = await cluster.leader()
  await createCollection(leader)
  const clients = Clients.start(cluster, 2)
  const [follower] = await cluster.followers()
  const traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
  const { status, headers } = await follower!.put('k', 1, { 'x-request-id': 'order-66', traceparent })
  t.match(String(status), /^20[01]$/)
  t.equal(headers.get('x-request-id'), 'order-66')
  let line: Record<string, unknown> = {}
  await waitFor(() => {
    const found = leader.process.lines.find((text) => text.includes('order-66'))
    if (found !== undefined) line = JSON.parse(found) as Record<string, unknown>
    return found !== undefined
  }, 'the log line of the leader')
  matches(t, line, { requestId: 'order-66', traceparent, from: follower!.id, msg: 'received forwarded proposal' })
  await clients.waitForWrites(20)
  await clients.stopAndCheck(t)
})

/** The other tests share this cluster. Each one ends when all nodes run and have the same data. */
const cluster = await Cluster.start(t, 3)
await createCollection(cluster.nodes[0]!)

t.test('a local read waits until the node has reached the requested revision', async (t) => {
  const [a, b] = cluster.nodes as [typeof cluster.nodes[0], typeof cluster.nodes[0]]
  const clients = Clients.start(cluster, 2)
  for (let n = 0; n < 20; n++) {
    const { body } = await a.set('k', n)
    const revision = String(body.revision)
    const read = await b.get('/tenants/t/collections/c/keys/k?consistency=local', { 'changewell-min-revision': revision })
    matches(t, read, { status: 200, body: { data: n } })
  }
  const { body } = await b.get('/tenants/t/collections/c/keys/k', { 'changewell-min-revision': '999999' })
  matches(t, body, { code: 'REVISION_TIMEOUT', status: 504, wanted: 999999 })
  await clients.stopAndCheck(t)
})

t.test('without a majority, a cluster rejects writes but serves local reads, and later recovers', async (t) => {
  await cluster.nodes[0]!.set('k', 'before')
  const [left, ...others] = cluster.nodes as [typeof cluster.nodes[0], ...typeof cluster.nodes]
  await waitFor(async () => (await left.get('/tenants/t/collections/c/keys/k?consistency=local')).status === 200, 'the write')
  const clients = Clients.start(cluster, 2)
  await clients.waitForWrites(10)
  const stream = await StreamReader.open(t, `${left.url}/changes`, { framing: 'ndjson', since: 0 })
  for (const node of others) await node.kill()

  // Writes that the leader accepted before it steps down may still be committed.
  await waitFor(async () => (await left.view()).leader === null, 'the leader to step down')
  const refused = await left.put('k', 'during')
  matches(t, refused, { status: 503, body: { code: 'NO_LEADER', detail: /1 of 3 voters are reachable and 2 are required/ } })
  t.ok(refused.headers.get('retry-after'))
  matches(t, await left.get('/tenants/t/collections/c/keys/k'), { status: 503, body: { code: 'NO_LEADER' } })
  matches(t, await left.get('/tenants/t/collections/c/keys/k?consistency=local'), { status: 200, body: { data: 'before' } })
  matches(t, await left.get('/changes'), { status: 200 })
  const { revision: last } = await left.view()
  await waitFor(() => stream.changes.at(-1)?.revision === last, 'the stream to catch up with the node')
  matches(t, await left.get('/readyz'), { status: 503, body: { code: 'NOT_READY', detail: /raft: no leader/ } })
  matches(t, await left.get('/livez'), { status: 200 })
  await stream.ended
  matches(t, stream.problem, { code: 'NODE_STALE' })

  for (const node of others) await node.start()
  await cluster.leader()
  const after = await left.set('k', 'after')
  matches(t, after, { status: 200 })
  const resumed = await StreamReader.open(t, `${left.url}/changes`, { framing: 'ndjson', since: last })
  await waitFor(() => resumed.revisions.includes(after.body.revision as number), 'the stream to continue')
  const revisions = [...stream.revisions, ...resumed.revisions]
  t.strictSame(revisions, revisions.map((_, at) => at + 1), 'the streams have no gaps')
  await clients.waitForWrites(10)
  await clients.stopAndCheck(t)
})

t.test('serves requests on every node and loses no write when the leader is killed', async (t) => {
  for (const node of cluster.nodes) {
    const { status, body } = await node.set('k', node.name)
    t.match(String(status), /^20[01]$/, JSON.stringify(body))
    for (const other of cluster.nodes) {
      const read = await other.get('/tenants/t/collections/c/keys/k')
      matches(t, read.body, { data: node.name, revision: body.revision }, `${other.name} has the value from ${node.name}`)
    }
  }

  const clients = Clients.start(cluster, 4)
  for (let round = 0; round < 3; round++) {
    await clients.waitForWrites(20)
    const leader = await cluster.leader()
    await leader.kill()
    await clients.waitForWrites(20)
    await leader.start()
  }
  await clients.waitForWrites(20)
  await cluster.settled()
  await clients.stopAndCheck(t)
})
