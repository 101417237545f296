import { test } from 'tap'
import { matches } from '../support/matches.ts'
import { keysPath, startNode, startNodeWithCollection, TestNode } from '../support/node.ts'
import { assertProblem } from '../support/responses.ts'
import { waitFor } from '../support/wait-for.ts'
import { stallDisk } from '../support/disks/stalled-disk.ts'

async function outcomeOf (client: TestNode, receipt: string): Promise<any> {
  let body: any
  await waitFor(async () => {
    body = (await client.get(`/receipts/${receipt}`)).body
    return body.state !== 'pending'
  }, 'the outcome')
  return body
}

test('responds with a receipt, and applies the write', async (t) => {
  const client = await startNodeWithCollection(t)
  const { status, body, headers } = await client.put(`${keysPath}/k?ack=queue`, { data: 1 })
  t.equal(status, 202)
  t.equal(headers.location, `../../../../../receipts/${body.receipt}`)
  t.strictSame(await outcomeOf(client, body.receipt), { state: 'committed', revision: 3 })
  matches(t, await client.get(`${keysPath}/k`), { status: 200, body: { data: 1, revision: 3 } })
  await waitFor(async () => (await client.get('/queue')).body.writes === 0, 'the queue to be empty')
  t.strictSame((await client.get('/queue')).body, { writes: 0, bytes: 0, waitsFor: null, first: [] })
})

test('applies queued writes in order', async (t) => {
  const client = await startNodeWithCollection(t)
  const answers = await Promise.all(Array.from({ length: 50 }, (_, at) => client.post('/changes?ack=queue', { data: at })))
  const outcomes = await Promise.all(answers.map(({ body }) => outcomeOf(client, body.receipt)))
  t.strictSame(outcomes.map(({ revision }) => revision), Array.from({ length: 50 }, (_, at) => at + 3))
  t.strictSame((await client.newest(50)).map(({ data }) => data), Array.from({ length: 50 }, (_, at) => at))
})

test('the queue continues with the next write if the condition of a write fails', async (t) => {
  const client = await startNodeWithCollection(t)
  const first = await client.put(`${keysPath}/k?ack=queue`, { data: 1 }, { 'if-none-match': '*' })
  const second = await client.put(`${keysPath}/k?ack=queue`, { data: 2 }, { 'if-none-match': '*' })
  const third = await client.post('/changes?ack=queue', { data: 3 })
  matches(t, await outcomeOf(client, first.body.receipt), { state: 'committed', revision: 3 })
  matches(t, await outcomeOf(client, second.body.receipt), { state: 'rejected', problem: { code: 'PRECONDITION_FAILED', revision: 3 } })
  matches(t, await outcomeOf(client, third.body.receipt), { state: 'committed', revision: 4 })
})

test('treats queued and direct writes with the same idempotency key as one write', async (t) => {
  const client = await startNodeWithCollection(t)
  const headers = { 'idempotency-key': 'k' }
  matches(t, await client.post('/changes', { data: 1 }, headers), { status: 201, body: { revision: 3 } })
  const queued = await client.post('/changes?ack=queue', { data: 1 }, headers)
  t.strictSame(await outcomeOf(client, queued.body.receipt), { state: 'committed', revision: 3 })
  const other = await client.post('/changes?ack=queue', { data: 2 }, headers)
  matches(t, await outcomeOf(client, other.body.receipt), { state: 'rejected', problem: { code: 'IDEMPOTENCY_KEY_REUSED' } })
  t.equal(await client.revision(), 3)
})

test('applies a write once if it is proposed twice with the same receipt', async (t) => {
  const client = await startNodeWithCollection(t)
  const { raft } = client.app
  const given = raft.receipts.issue(60_000, true)
  const { after: _, ...receipt } = given
  const write = { kind: 'write' as const, compare: [], then: [{ type: 'put' as const }], receipt }
  matches(t, await raft.propose(write), { ok: true, revision: 3 })
  matches(t, await raft.propose(write), { ok: true, revision: 3 })
  t.equal(await client.revision(), 3)
  t.strictSame(await outcomeOf(client, raft.receipts.textOf(given)), { state: 'committed', revision: 3 })
})

test('limits the number and size of queued writes', async (t) => {
  const client = await startNodeWithCollection(t, { queueWritesMax: 2, queueBytesMax: 4096 })
  assertProblem(t, await client.post('/changes?ack=queue', { data: 'x'.repeat(5000) }), 503, 'QUEUE_FULL', {
    setting: 'CHANGEWELL_QUEUE_BYTES_MAX', limit: 4096,
  })
  await client.get('/readyz')
  const release = stallDisk(t)
  const sent = Array.from({ length: 3 }, (_, at) => client.post('/changes?ack=queue', { data: at }))
  const full = await sent[2]!
  assertProblem(t, full, 503, 'QUEUE_FULL', { setting: 'CHANGEWELL_QUEUE_WRITES_MAX', limit: 2 })
  t.equal(full.headers['retry-after'], '1')
  release()
  for (const { body } of await Promise.all(sent.slice(0, 2))) t.equal((await outcomeOf(client, body.receipt)).state, 'committed')
})

/** Simulates a cluster without a leader until `end` is called. Counts the attempts. */
function simulateNoLeader ({ app: { raft } }: TestNode): { attempts: number, end: () => void } {
  const { propose } = raft
  const state = { attempts: 0, end: () => { raft.propose = propose } }
  raft.propose = async () => {
    state.attempts++
    throw new Error('no leader')
  }
  return state
}

test('rejects a write that no leader accepted in time, and sends the next write', async (t) => {
  const client = await startNodeWithCollection(t, { queueSeconds: 3 })
  const noLeader = simulateNoLeader(client)
  const late = await client.post('/changes?ack=queue', { data: 'late' })
  const { body: queue } = await client.get('/queue')
  matches(t, queue, {
    writes: 1, waitsFor: 'no leader', first: [{ receipt: late.body.receipt, acceptedAt: /Z$/, deadline: /Z$/, requestId: /./ }],
  })
  t.match((await client.get('/metrics')).text, /changewell_queue_writes 1\n/)
  await waitFor(() => Date.now() > Date.parse(queue.first[0].deadline), 'the deadline to pass')
  noLeader.attempts = 0
  await waitFor(() => noLeader.attempts > 2, 'the write to be sent again')
  t.equal((await client.get('/queue')).body.writes, 1, 'the node does not use its own clock to expire the write')
  noLeader.end()
  await waitFor(async () => (await client.get('/queue')).body.writes === 0, 'the write to expire')
  matches(t, (await client.get(`/receipts/${late.body.receipt}`)).body, { state: 'rejected', problem: { code: 'WRITE_EXPIRED' } }, 'the receipt reports the expiry immediately')
  const next = await client.post('/changes?ack=queue', { data: 'next' })
  t.strictSame(await outcomeOf(client, next.body.receipt), { state: 'committed', revision: 3 })
  const { text } = await client.get('/metrics')
  t.match(text, /changewell_queue_done_total{outcome="expired"} 1\n/)
  t.match(text, /changewell_queue_done_total{outcome="committed"} 1\n/)
})

test('loses no queued write while the clock of the node is ahead', async (t) => {
  const client = await startNodeWithCollection(t)
  const { now } = Date
  t.teardown(() => { Date.now = now })
  const noLeader = simulateNoLeader(client)
  const receipts = []
  for (let at = 0; at < 3; at++) receipts.push((await client.post('/changes?ack=queue', { data: at })).body.receipt)
  Date.now = () => now() + 2 * 86_400_000
  noLeader.attempts = 0
  await waitFor(() => noLeader.attempts > 2, 'the queue to retry with the wrong clock')
  Date.now = now
  noLeader.end()
  const outcomes = await Promise.all(receipts.map((receipt) => outcomeOf(client, receipt)))
  t.strictSame(outcomes, [3, 4, 5].map((revision) => ({ state: 'committed', revision })))
})

test('loses no queued write while the clock of the leader is ahead', async (t) => {
  const client = await startNodeWithCollection(t)
  const { raft } = client.app
  const { propose } = raft
  let refusals = 0
  // Simulates a leader whose clock is ahead during three attempts. The leader rejects the write, but appends nothing to
  // the Raft log. The database clock therefore does not pass the deadline, and the queue must retry the write.
  raft.propose = async (draft, origin) => {
    if (draft.kind !== 'write' || refusals > 2) return propose.call(raft, draft, origin)
    refusals++
    return { ok: false, code: 'WRITE_EXPIRED', params: { deadline: '' }, revision: 0 }
  }
  const { body: { receipt } } = await client.post('/changes?ack=queue', { data: 1 })
  t.strictSame(await outcomeOf(client, receipt), { state: 'committed', revision: 3 })
})

test('sends the remaining writes after a restart', async (t) => {
  const client = await startNodeWithCollection(t)
  const { raft, config: { dataDir } } = client.app
  raft.propose = async () => { throw new Error('no leader') }
  const receipts = []
  for (let at = 0; at < 5; at++) receipts.push((await client.post('/changes?ack=queue', { data: at })).body.receipt)
  t.equal((await client.get(`/receipts/${receipts[0]}`)).body.state, 'pending')
  await client.app.close()
  const again = await startNode(t, { dataDir })
  const outcomes = await Promise.all(receipts.map((receipt) => outcomeOf(again, receipt)))
  t.strictSame(outcomes.map(({ revision }) => revision), [3, 4, 5, 6, 7])
})

test('rejects queued writes before the node has joined a cluster', async (t) => {
  const client = await startNode(t, { join: '127.0.0.1:1' })
  assertProblem(t, await client.post('/changes?ack=queue', {}), 503, 'NO_LEADER')
})
