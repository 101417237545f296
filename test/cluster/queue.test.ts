import t from 'tap'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { waitFor } from '../support/wait-for.ts'

const key = '/tenants/t/collections/c/keys/k'

interface QueueView {
  writes: number
  waitsFor: string | null
  first: { receipt: string }[]
}

async function queueOf (node: ClusterNode): Promise<QueueView> {
  return (await node.get('/queue')).body as unknown as QueueView
}

/** Each test restarts the nodes that it kills. Only the last one removes a member. */
const cluster = await Cluster.start(t, 3)
await createCollection(cluster.nodes[0]!)

t.test('queues writes while there is no leader, keeps them during a restart, and sends them later', async (t) => {
  const [left, ...others] = cluster.nodes as [ClusterNode, ...ClusterNode[]]
  await cluster.checksum()
  for (const node of others) await node.kill()
  await waitFor(async () => (await left.view()).leader === null, 'the leader to step down')
  const queued: string[] = []
  const add = async (path: string, data: unknown): Promise<void> => {
    const answer = await left.call('PUT', `${path}?ack=queue`, { data })
    matches(t, answer, { status: 202 }, JSON.stringify(answer.body))
    queued.push(answer.body.receipt as string)
  }
  for (let n = 0; n < 5; n++) await add(key, n)
  await add('/tenants/missing/collections/c/keys/k', 'missing')
  await waitFor(async () => (await queueOf(left)).waitsFor !== null, 'the reason for waiting')
  matches(t, await queueOf(left), { writes: 6, waitsFor: /1 of 3 voters are reachable/ })
  matches(t, await left.get(`/receipts/${queued[0]}`), { status: 200, body: { state: 'pending' } })

  await left.kill()
  await left.start()
  await add(key, 5)
  matches(t, await queueOf(left), { writes: 7 })
  for (const node of others) await node.start()
  const outcomes = await Promise.all(queued.map((receipt) => others[0]!.outcomeOf(receipt)))
  const [missing] = outcomes.splice(5, 1)
  matches(t, missing, { state: 'rejected', problem: { code: 'TENANT_NOT_FOUND' } })
  const revisions = outcomes.map(({ revision }) => revision as number)
  t.strictSame(revisions, revisions.map((_, at) => revisions[0]! + at), 'the queued writes are applied in order')
  matches(t, await others[1]!.get(key), { body: { data: 5, revision: revisions.at(-1) } })
  await waitFor(async () => (await queueOf(left)).writes === 0, 'the queue to be empty')
  await cluster.checksum()
})

t.test('applies each queued write exactly once, even if leaders are killed', async (t) => {
  const queued: { data: string, receipt: string }[] = []
  for (let round = 0; round < 3; round++) {
    const leader = await cluster.leader()
    const [sender] = await cluster.followers()
    const add = async (n: number): Promise<void> => {
      const data = `${round}-${n}`
      const answer = await sender!.call('POST', '/changes?ack=queue', { data })
      matches(t, answer, { status: 202 }, JSON.stringify(answer.body))
      queued.push({ data, receipt: answer.body.receipt as string })
    }
    for (let n = 0; n < 10; n++) await add(n)
    await Promise.all([leader.kill(), add(10), add(11)])
    await cluster.leader()
    for (let n = 12; n < 20; n++) await add(n)
    await leader.start()
  }
  const outcomes = await Promise.all(queued.map(({ receipt }) => cluster.nodes[0]!.outcomeOf(receipt)))
  const { changes } = (await cluster.nodes[0]!.get('/changes?limit=1000')).body as { changes: { revision: number, data: unknown }[] }
  const texts = changes.map(({ data }) => data)
  for (const [at, { data }] of queued.entries()) {
    t.equal(texts.filter((text) => text === data).length, 1, `${data} is in the feed once`)
    matches(t, outcomes[at], { state: 'committed', revision: changes.find((change) => change.data === data)!.revision })
  }
  await cluster.checksum()
})

t.test('a removed node keeps its queued writes and rejects new writes', async (t) => {
  const leader = await cluster.leader()
  const removed = (await cluster.followers())[0]!
  await waitFor(async () => (await queueOf(removed)).writes === 0, 'the queue to be empty')
  cluster.isolate(removed)
  await waitFor(async () => (await removed.view()).leader === null, 'the node to lose the leader')
  const { body } = await removed.call('PUT', `${key}?ack=queue`, { data: 'stranded' })
  t.match(String((await leader.call('DELETE', `/cluster/members/${removed.id}?wait=10`)).status), /^20[24]$/)
  cluster.healAll()
  await waitFor(async () => /was removed/.test((await queueOf(removed)).waitsFor ?? ''), 'the queue to report the removal', 60)
  matches(t, await queueOf(removed), { writes: 1, first: [{ receipt: body.receipt as string }] })
  matches(t, await removed.call('PUT', `${key}?ack=queue`, { data: 'more' }), { status: 503, body: { code: 'NO_LEADER', detail: /removed/ } })
  matches(t, await leader.get(`/receipts/${body.receipt as string}`), { body: { state: 'pending' } })
})
