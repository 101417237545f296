import { test } from 'tap'
import { Problem } from '../../../model/problem.ts'
import { ReadBarriers } from '../../../plugins/raft/runtime/read-barriers.ts'

function build (timeoutMs: number) {
  const requests: string[] = []
  const confirmed = new Set<string>()
  const barriers: ReadBarriers = new ReadBarriers({
    requestReadIndex: () => {
      requests.push(`read ${requests.length}`)
      return requests.at(-1)!
    },
    isConfirmed: (context) => confirmed.has(context),
    wake: () => barriers.request(),
    timeoutMs,
    timeoutProblem: () => new Problem('NOT_READY', { reason: 'the node is catching up' }),
  })
  return { barriers, requests, confirmed }
}

test('repeats a read request until it is confirmed', async (t) => {
  const { barriers, requests, confirmed } = build(60_000)
  const read = barriers.wait()
  for (let n = 0; n < 4; n++) barriers.tick()
  t.strictSame(requests, ['read 0', 'read 1'])
  confirmed.add('read 1')
  for (let n = 0; n < 20; n++) barriers.tick()
  t.strictSame(requests, ['read 0', 'read 1'], 'sends no further request after the read is confirmed')
  barriers.applied('read 1')
  await read
})

test('rejects a read and reports the reason if the node does not catch up in time', async (t) => {
  const { barriers, confirmed } = build(0)
  const read = barriers.wait()
  confirmed.add('read 0')
  barriers.tick()
  await t.rejects(read, { code: 'NOT_READY', params: { reason: 'the node is catching up' } })
})

test('accepts the late response of a distant leader, but only for the reads before its request', async (t) => {
  const { barriers, requests } = build(60_000)
  const served: string[] = []
  void barriers.wait().then(() => served.push('early'))
  void barriers.wait().then(() => served.push('late'))
  for (let n = 0; n < 8; n++) barriers.tick()
  t.strictSame(requests, ['read 0', 'read 1', 'read 2'])
  barriers.applied('read 0')
  await Promise.resolve()
  t.strictSame(served, ['early'])
  barriers.applied('read 1')
  await Promise.resolve()
  t.strictSame(served, ['early', 'late'])
})
