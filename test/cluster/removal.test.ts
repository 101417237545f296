import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { connect, createServer, type AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { run } from '../app/command.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { containing, matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

/** Like a Service of Kubernetes, passes each new connection to a ready node, and never closes one. */
async function startBalancer (t: Test, nodes: ClusterNode[]): Promise<string> {
  let ready = nodes
  let next = 0
  const probes = setInterval(async () => {
    const statuses = await Promise.all(nodes.map((node) => node.get('/readyz').then(({ status }) => status, () => 0)))
    ready = nodes.filter((_, index) => statuses[index] === 200)
  }, 200)
  const server = createServer((client) => {
    const node = connect(Number(new URL((ready[next++ % ready.length] ?? nodes[0]!).url).port), '127.0.0.1')
    client.on('error', () => node.destroy()).pipe(node).on('error', () => client.destroy()).pipe(client)
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  t.teardown(() => clearInterval(probes))
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Writes without retries on one kept connection, until the signal aborts. Returns the results. */
async function keepWriting (url: string, signal: AbortSignal): Promise<string[]> {
  const agent = new Agent({ keepAlive: true })
  const results = new Set<string>()
  async function write (): Promise<string> {
    const options = { method: 'PUT', agent, headers: { 'content-type': 'application/json' } }
    const [response] = await once(request(`${url}/tenants/t/collections/c/keys/k`, options).end('{"data":1}'), 'response')
    await text(response)
    return String(response.statusCode)
  }
  while (!signal.aborted) {
    results.add(await write().catch((error: Error) => error.message))
    await sleep(40)
  }
  agent.destroy()
  return [...results]
}

t.test('removes several members through a load balancer, and fails no request', async (t) => {
  const cluster = await Cluster.start(t, 3, { CHANGEWELL_DRAIN_SECONDS: '3' })
  const leader = await cluster.leader()
  const [follower, kept] = await cluster.followers() as [ClusterNode, ClusterNode]
  await createCollection(leader)
  await leader.set('k', 0)
  const url = await startBalancer(t, cluster.nodes)
  matches(t, await run(t, ['member', 'remove', follower.name, 'node-9', '--url', url]), { code: 1, stdout: '', stderr: /node-9 is not a member/ })
  t.strictSame((await kept.view()).members.map(({ state }) => state), ['voter', 'voter', 'voter'], 'a wrong name removes no member')

  const stop = new AbortController()
  const writers = Promise.all(cluster.nodes.map(() => keepWriting(url, stop.signal)))
  const removal = run(t, ['member', 'remove', leader.name, follower.name, '--url', url])
  await waitFor(async () => (await follower.get('/readyz')).body.code === 'DRAINING', 'the drain')
  matches(t, await follower.get('/health'), { body: { status: 'draining', reasons: ['the node is leaving the cluster'] } })
  const { code, stdout } = await removal
  t.equal(code, 0)
  t.strictSame(stdout.trim().split('\n').sort(), [`removed ${leader.name}`, `removed ${follower.name}`].sort())
  const { revision } = await kept.view()
  await waitFor(async () => (await kept.view()).revision > revision + 30, 'more writes')
  stop.abort()
  t.strictSame(await writers, [['200'], ['200'], ['200']])
  t.strictSame((await kept.view()).members.map(({ id }) => id), [kept.id])
})

t.test('keeps a voter that the majority needs, and lets a node confirm its own removal', async (t) => {
  const cluster = await Cluster.start(t, 3, { CHANGEWELL_DRAIN_SECONDS: '3600' })
  const leader = await cluster.leader()
  const [lost, follower] = await cluster.followers() as [ClusterNode, ClusterNode]
  await lost.kill()
  await waitFor(async () => (await leader.get(`/cluster/members/${lost.id}`)).body.reachable === false, 'the lost connection')
  const member = (...args: string[]) => run(t, ['member', ...args, '--url', follower.url])
  for (const change of ['remove', 'demote']) {
    matches(t, await member(change, follower.name), { code: 1, stderr: containing(`changewell member remove ${lost.id}`) }, change)
  }
  matches(t, await member('remove', follower.name, lost.name, '--wait', '6'), {
    code: 0, stdout: `removed ${lost.name}\nremoved ${follower.name}\n`,
  }, 'a short wait ends the drain')
  t.strictSame((await leader.view()).members.map(({ id }) => id), [leader.id])
  matches(t, await run(t, ['status', '--url', follower.url]), { code: 1, stdout: /not a member.*was removed/s })
})

t.test('keeps the majority and the queued writes if a voter fails during a drain', async (t) => {
  const cluster = await Cluster.start(t, 3, { CHANGEWELL_DRAIN_SECONDS: '3600', CHANGEWELL_WRITE_TIMEOUT_SECONDS: '2' })
  const leader = await cluster.leader()
  const [lost, leaving] = await cluster.followers() as [ClusterNode, ClusterNode]
  await createCollection(leader)
  const remove = ({ id }: ClusterNode, wait: number) => leader.call('DELETE', `/cluster/members/${id}?wait=${wait}`)
  const enqueue = (data: string) => leaving.put('k?ack=queue', data)
  await remove(leaving, 0)
  await waitFor(async () => (await leaving.get('/readyz')).body.code === 'DRAINING', 'the drain')
  matches(t, await enqueue('sent'), { status: 202 })
  matches(t, await leaving.get('/queue'), { body: { writes: 0 } }, 'a confirmed write has left the node')

  await lost.kill()
  await waitFor(async () => (await leader.get(`/cluster/members/${lost.id}`)).body.reachable === false, 'the lost connection')
  matches(t, await remove(leaving, 1), { status: 202, body: { state: 'leaving' } }, 'the node keeps its vote after the drain')
  matches(t, await leader.put('k', 1), { status: 200 })

  await leader.kill()
  matches(t, await enqueue('stuck'), { body: { code: 'OUTCOME_UNKNOWN', receipt: /./ } }, 'the removal could lose this write')
  await leader.start()
  await leader.set('k', 2)
  matches(t, await remove(lost, 60), { status: 204 })
  await remove(leaving, 5)
  await waitFor(async () => (await leader.view()).members.length === 1, 'both removals')
})
