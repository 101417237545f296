import { setTimeout as sleep } from 'node:timers/promises'
import { test } from 'tap'
import { Cluster } from '../support/cluster/cluster.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

test('the only voter sends a burst of writes to its read-only replica before it stops', async (t) => {
  const cluster = await Cluster.start(t, 1, { CHANGEWELL_DATA_DIR: tempDir(t, 'memory') })
  const leader = await cluster.leader()
  const replica = await cluster.add({
    CHANGEWELL_JOIN: leader.proxy.address, CHANGEWELL_ROLE: 'replica', CHANGEWELL_DATA_DIR: tempDir(t, 'memory'),
  })
  await cluster.settled()
  await leader.call('POST', '/tenants', { name: 't' })
  await leader.call('POST', '/tenants/t/collections', { name: 'c' })
  await replica.set('k', 0)
  // The leader defers entries until its next heartbeat, but only for a replica without recent requests.
  leader.proxy.cut(replica.id)
  await sleep(500)
  t.equal((await leader.call('PUT', '/cluster/settings', { heartbeatMs: 60_000, electionMs: 600_000 })).status, 200)
  for (let value = 1; value <= 40; value++) await leader.put('k', value)
  await leader.kill('SIGTERM')
  const read = async () => (await replica.get('/tenants/t/collections/c/keys/k?consistency=local')).body.data
  await t.resolves(waitFor(async () => await read() === 40, 'the last write'))
})
