import { test } from 'tap'
import { CatchUpMonitor } from '../../../plugins/raft/runtime/catch-up-monitor.ts'
import { waitFor } from '../../support/wait-for.ts'

test('the newest read barrier determines whether the node has caught up', async (t) => {
  const barriers: { resolve: () => void, reject: (error: Error) => void }[] = []
  const monitor = new CatchUpMonitor({
    readBarrier: () => new Promise((resolve, reject) => { barriers.push({ resolve, reject }) }), timeoutMs: 600_000,
  })
  t.teardown(() => monitor.close())
  monitor.start()
  t.equal(monitor.isCaughtUp, false, 'a node is behind when it starts')
  barriers[0]!.resolve()
  await waitFor(() => monitor.isCaughtUp, 'the node to catch up')
  await waitFor(() => barriers.length === 2, 'the next read barrier')
  t.equal(monitor.isCaughtUp, true, 'the node stays caught up during the next read barrier')
  barriers[1]!.reject(new Error('timeout'))
  await waitFor(() => !monitor.isCaughtUp, 'the node to be behind')
})

test('repeats a read barrier that took more than half of the timeout', async (t) => {
  let reads = 0
  const monitor = new CatchUpMonitor({
    // The first read takes longer than half of the timeout.
    readBarrier: async () => { if (++reads === 1) await new Promise((resolve) => { setTimeout(resolve, 600) }) },
    timeoutMs: 1000,
  })
  t.teardown(() => monitor.close())
  monitor.start()
  await waitFor(() => monitor.isCaughtUp, 'the node to catch up')
  t.ok(reads > 1)
})
