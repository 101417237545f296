import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { StreamReader } from '../feeds/stream-reader.ts'
import { Clients, createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { startNodeProcess } from '../support/node-process.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

t.test('loses nothing in a rolling restart and transfers leadership on shutdown', async (t) => {
  const cluster = await Cluster.start(t, 3)
  await createCollection(cluster.nodes[0]!)
  const clients = Clients.start(cluster, 3)
  for (const node of cluster.nodes) {
    await clients.waitForWrites(20)
    const { term } = await node.view()
    const wasLeader = (await cluster.leader()) === node
    await node.kill('SIGTERM')
    const next = await cluster.leader()
    if (wasLeader) t.equal((await next.view()).term, term + 1, 'a leadership transfer needs one election')
    await clients.waitForWrites(20)
    // The node uses a new port after each start. The proxy then forwards to this port.
    await node.start()
    await waitFor(async () => (await node.get('/readyz')).status === 200, 'the node to become ready')
  }
  await cluster.settled()
  await clients.stopAndCheck(t)
  t.comment(`longest pause between writes: ${Math.round(clients.longestPauseMs)} ms`)
  t.ok(clients.retriesMax <= 1, 'each operation needs at most one retry')
})

t.test('keeps all data when all nodes are killed at once', async (t) => {
  const cluster = await Cluster.start(t, 3)
  await createCollection(cluster.nodes[0]!)
  for (let round = 0; round < 3; round++) {
    const clients = Clients.start(cluster, 3)
    await clients.waitForWrites(30)
    const nodes = cluster.up
    await Promise.all([...nodes.map((node) => node.kill()), clients.stop()])
    await Promise.all(nodes.map((node) => node.start()))
    await cluster.leader()
    await cluster.checksum()
    await clients.check(t)
  }
})

t.test('finds a member that restarts with another address', async (t) => {
  const cluster = await Cluster.start(t, 3)
  await createCollection(cluster.nodes[0]!)
  const clients = Clients.start(cluster, 2)
  const [moved] = await cluster.followers()
  await moved!.kill()
  // The empty setting makes the node advertise its own address instead of the proxy's address.
  await moved!.start({ CHANGEWELL_ADVERTISE: '' })
  await waitFor(async () => {
    const { members } = await (await cluster.leader()).view()
    const own = members.find(({ id }) => id === moved!.id)
    return own !== undefined && own.peerAddress !== moved!.proxy.address && own.peerAddress !== ''
  }, 'the new address in the member list')
  t.match(String((await moved!.set('k', 1)).status), /^20[01]$/)
  await clients.waitForWrites(10)
  await clients.stopAndCheck(t)
})

t.test('rejects a process that runs on a copy of a member\'s data directory', async (t) => {
  const cluster = await Cluster.start(t, 3)
  await createCollection(cluster.nodes[0]!)
  // The election timeout is long, so the term changes only if the process with the copied data starts an election.
  t.equal((await cluster.nodes[0]!.write('PUT', '/cluster/settings', { electionMs: 10_000 })).status, 200)
  const clients = Clients.start(cluster, 2)
  await clients.waitForWrites(10)
  const [member] = await cluster.followers()
  await member!.kill('SIGTERM')
  const copy = join(tempDir(t), 'copy')
  cpSync(member!.dataDir, copy, { recursive: true })
  await member!.start()
  await cluster.settled()
  await clients.waitForWrites(10)
  const leader = await cluster.leader()
  const { term } = await leader.view()
  const duplicate = await startNodeProcess(t, { CHANGEWELL_DATA_DIR: copy })
  const outside = /another process at 127\.0\.0\.1:\d+ already uses this node id\. .*stop this process/
  await waitFor(() => duplicate.lines.some((line) => outside.test(line)), 'the log line of the duplicate')
  matches(t, await (await fetch(`${duplicate.url}/health`)).json(), { status: 'unready', reasons: [outside] })
  const others = cluster.up.filter((node) => node !== member)
  await waitFor(() => others.some(({ process }) => process.lines.some((line) => /already uses this node id.*rejected peer/.test(line))), 'a member to reject the duplicate')
  await clients.waitForWrites(10)
  matches(t, await member!.set('k', 1), { status: 201 })
  const view = await leader.view()
  matches(t, view, { term, leader: leader.id }, 'the duplicate causes no election')
  t.equal(view.members.find(({ id }) => id === member!.id)?.peerAddress, member!.proxy.address)

  // The duplicate process still runs. It must not replace the member while the member is down.
  await member!.kill('SIGTERM')
  await clients.waitForWrites(10)
  await member!.start()
  await waitFor(async () => (await member!.get('/readyz')).status === 200, 'the member to become ready')
  await clients.stopAndCheck(t)
})

t.test('reports lost entries when a member restarts with older data', async (t) => {
  const cluster = await Cluster.start(t, 3)
  await createCollection(cluster.nodes[0]!)
  const [member] = await cluster.followers()
  await member!.kill('SIGTERM')
  const copy = join(tempDir(t), 'copy')
  cpSync(member!.dataDir, copy, { recursive: true })
  await member!.start()
  await member!.set('k', 1)
  await cluster.checksum()
  await member!.kill('SIGTERM')
  rmSync(member!.dataDir, { recursive: true })
  cpSync(copy, member!.dataDir, { recursive: true })
  await member!.start()
  const reason = /log entries after \d+ are missing\. Other members know entries that this node has lost/
  await t.resolves(waitFor(async () => reason.test(JSON.stringify((await member!.get('/health')).body)), 'the reason in /health'))
})

t.test('changes the heartbeat interval and the election timeout at runtime', async (t) => {
  const cluster = await Cluster.start(t, 3)
  const changed = await cluster.nodes[1]!.write('PUT', '/cluster/settings', { heartbeatMs: 20, electionMs: 200 })
  matches(t, changed, { status: 200, body: { heartbeatMs: 20, electionMs: 200 } })
  matches(t, await cluster.nodes[2]!.call('PUT', '/cluster/settings', { heartbeatMs: 150 }), { status: 400, body: { code: 'INVALID_FIELD' } })
  await createCollection(cluster.nodes[0]!)
  const clients = Clients.start(cluster, 2)
  await clients.waitForWrites(10)
  const leader = await cluster.leader()
  await leader.kill()
  await cluster.leader()
  await leader.start()
  await waitFor(async () => (await leader.get('/cluster/settings')).status === 200, 'the old leader to recognize the new leader')
  matches(t, (await leader.get('/cluster/settings')).body, { heartbeatMs: 20, electionMs: 200 })
  await clients.waitForWrites(10)
  await clients.stopAndCheck(t)
})

t.test('ends streams and long polls on shutdown, and readers resume on another node', async (t) => {
  const cluster = await Cluster.start(t, 3)
  await createCollection(cluster.nodes[0]!)
  const clients = Clients.start(cluster, 2)
  await clients.waitForWrites(10)
  const leader = await cluster.leader()
  const stream = await StreamReader.open(t, `${leader.url}/changes`, { framing: 'sse', since: 0 })
  await waitFor(() => stream.changes.length >= 10, 'the first changes of the stream')
  const polled = leader.get('/changes?since=now&tag=unused&block=60').catch((error: Error) => ({ status: error.message }))
  // When the node responds to this request, it has also received the long poll, which was sent earlier.
  matches(t, await leader.get('/readyz'), { status: 200 })
  await leader.kill('SIGTERM')
  t.equal(await stream.ended, true, 'the stream response is complete')
  t.match(String((await polled).status), /^(200|503)$/, 'the long poll gets a response')

  const [other] = await cluster.followers()
  const again = await StreamReader.open(t, `${other!.url}/changes`, { framing: 'sse', lastEventId: stream.lastEventId })
  await waitFor(() => again.changes.length >= 10, 'the resumed stream')
  const revisions = [...stream.changes, ...again.changes].map(({ revision }) => revision)
  t.strictSame(revisions, revisions.map((_, at) => at + 1), 'the two streams contain each change once')
  await leader.start()
  await clients.waitForWrites(10)
  await clients.stopAndCheck(t)
})
