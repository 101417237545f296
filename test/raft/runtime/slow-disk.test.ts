import { test } from 'tap'
import { startNode } from '../../support/node.ts'
import { tempDir } from '../../support/temp-dir.ts'
import { waitFor } from '../../support/wait-for.ts'
import { stallDisk } from '../../support/disks/stalled-disk.ts'

test('does not change the disk timeout when the heartbeat interval changes', async (t) => {
  const dataDir = tempDir(t)
  const first = await startNode(t, { dataDir })
  t.equal((await first.put('/cluster/settings', { heartbeatMs: 10, electionMs: 100 })).status, 200)
  await first.app.close()

  // The driver counts the disk timeout in ticks. Without an update, the timeout would stay at 100 ticks, which now take
  // 50 seconds.
  const client = await startNode(t, { dataDir, diskSeconds: 1 })
  t.equal((await client.put('/cluster/settings', { heartbeatMs: 500, electionMs: 1000 })).status, 200)
  const release = stallDisk(t)
  const write = client.post('/changes', { data: 'waits for the disk' }, { 'idempotency-key': 'k' })
  await waitFor(async () => /the disk does not respond/.test((await client.get('/readyz')).text), 'the readiness check to fail')
  release()
  await waitFor(async () => (await client.get('/readyz')).status === 200, 'the node to be ready again')
  await write
})
