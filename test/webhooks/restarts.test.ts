import { test } from 'tap'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { keysPath, startNodeWithCollection } from '../support/node.ts'
import { waitFor } from '../support/wait-for.ts'
import { refuse, startHook } from './hook.ts'

async function enqueue (node: ClusterNode, data: unknown): Promise<string> {
  const { status, body } = await node.call('POST', '/changes?ack=queue', { data })
  if (status !== 202) throw new Error(JSON.stringify(body))
  return body.receipt as string
}

for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
  test(`calls the hook for each queued write after ${signal} and a restart`, async (t) => {
    const hook = await startHook(t, (response) => response.destroy())
    const node = (await Cluster.start(t, 1)).nodes[0]!
    await node.write('PUT', '/cluster/settings', { webhooks: [{ name: 'freeze', url: hook.url, onFailure: 'fail-closed' }] })
    const receipts = [await enqueue(node, 'first'), await enqueue(node, 'second')]
    await waitFor(() => hook.calls.length > 0, 'a failed call of the hook')
    await node.kill(signal)
    hook.answer = refuse('frozen')
    await node.start()
    for (const receipt of receipts) {
      matches(t, await node.outcomeOf(receipt), { state: 'rejected', problem: { code: 'WRITE_REJECTED', reason: 'frozen' } })
    }
    t.strictSame((await node.get('/changes')).body.changes, [])
  })
}

test('commits no rejected write while leaders stop and start under writes', async (t) => {
  const hook = await startHook(t, refuse('frozen'))
  const cluster = await Cluster.start(t, 2)
  await cluster.nodes[0]!.write('PUT', '/cluster/settings', { webhooks: [{ name: 'freeze', url: hook.url }] })
  const done = new AbortController()
  const writers = cluster.nodes.flatMap((node) => ['commit', 'leader'].map(async (ack) => {
    while (!done.signal.aborted) {
      await waitFor(() => node.isUp || done.signal.aborted, 'the node', 120)
      await node.call('POST', `/changes?ack=${ack}`, { data: ack }).catch(() => {})
    }
  }))
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const leader = await cluster.leader()
    const queued = await Promise.all(cluster.nodes.flatMap((node) => [1, 2, 3].map((data) => enqueue(node, data))))
    await leader.kill(signal)
    await leader.start()
    for (const receipt of queued) matches(t, await leader.outcomeOf(receipt), { state: 'rejected', problem: { code: 'WRITE_REJECTED' } })
  }
  done.abort()
  await Promise.all(writers)
  await cluster.checksum()
  for (const node of cluster.nodes) t.equal((await node.view()).revision, 0)
})

test('passes no waiting write during shutdown while another write holds its lock', async (t) => {
  const client = await startNodeWithCollection(t)
  const { app } = client
  const admitted: unknown[] = []
  let abandon = (): void => {}
  // This stage keeps the first write, which therefore keeps its lock.
  app.raft.addWriteGate({
    phase: 'locks',
    admit (write) {
      if (admitted.push(write.requestId) > 1) write.pass()
      else abandon = () => write.refuse(null)
    },
    abandon: () => abandon(),
  })
  const holder = client.put(`${keysPath}/k`, { data: 1 }, { 'x-request-id': 'holder' })
  await waitFor(() => admitted.length === 1, 'the first write to get its lock')
  const waiter = client.put(`${keysPath}/k`, { data: 2 }, { 'x-request-id': 'waiter' })
  await waitFor(async () => (await client.get('/locks')).body.waiting === 1, 'the second write to wait')
  await app.close()
  t.strictSame(admitted, ['holder'])
  for (const write of [holder, waiter]) matches(t, await write, { status: 503, body: { code: 'DRAINING' } })
})
