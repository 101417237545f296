import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Client } from '../../clients/node/src/index.ts'
import { faults } from '../cluster/soak/faults.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { ExpiryClients, waitForVersion2 } from '../support/cluster/expiry-clients.ts'
import { Proxy } from '../support/cluster/proxy.ts'
import { Random } from '../support/random.ts'
import { without } from '../support/requirements.ts'
import { seed } from '../support/seed.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

const skip = without('faketime')

/** All nodes read the offset of their wall clock from this file, once per second. */
const offsetFile = join(tempDir(t), 'offset')
writeFileSync(offsetFile, '+0')

const cluster = await Cluster.start(t, 3, skip === false
  ? {
      LD_PRELOAD: spawnSync('faketime', ['-f', '+1d', 'printenv', 'LD_PRELOAD'], { encoding: 'utf8' }).stdout.trim(),
      FAKETIME_TIMESTAMP_FILE: offsetFile,
      FAKETIME_CACHE_DURATION: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
    }
  : {})
await createCollection(cluster.nodes[0]!)
await waitForVersion2(cluster)

t.test('tells a disconnected holder before another gets the lock, and refuses its writes', async (t) => {
  const { url } = await cluster.leader()
  const proxy = await Proxy.open(t)
  proxy.setTarget(new URL(url).host)
  // With one URL and no replica, the client does not learn the addresses of the nodes.
  const first = (await new Client({ url: `http://${proxy.address}`, tenant: 't' }).lock('c', 'job', { ttlSeconds: 5 }))!
  proxy.cut('*')
  const client = new Client({ url, tenant: 't' })
  const second = (await client.lock('c', 'job'))!
  t.equal(first.isHeld, false)
  t.ok(second.token > first.token, 'the token rises')
  const then = [{ collection: 'c', key: 'result', data: 1 }]
  t.equal((await client.transaction({ compare: [first.condition], then })).succeeded, false)
  t.equal((await client.transaction({ compare: [second.condition], then })).succeeded, true)
  proxy.healAll()
  await Promise.all([first.release(), second.release()])
})

t.test('ends keys and leases, but never early, and has one holder of a lock', async (t) => {
  const clients = await ExpiryClients.start(cluster)
  const load = { waitForWrites: () => clients.waitForProgress() }
  await clients.waitForProgress()

  for (const name of ['leader paused', 'leader isolated', 'leader killed', 'all nodes killed']) {
    await t.test(name, async (t) => {
      await faults[name]!(cluster, load, new Random(seed), t)
      await t.resolves(clients.waitForProgress())
    })
  }

  await t.test('all clocks jump ahead and back', { skip }, async (t) => {
    const clockOf = async (): Promise<number> => Date.parse((await cluster.up[0]!.get('/health')).headers.get('date')!)
    for (const hours of [5, -5]) {
      writeFileSync(offsetFile, hours > 0 ? `+${hours}h` : `${hours}h`)
      await waitFor(async () => Math.round((await clockOf() - Date.now()) / 3_600_000) === hours, 'the clock to jump')
      await t.resolves(clients.waitForProgress())
    }
  })

  await t.resolves(clients.stopAndCheck(), 'abandoned leases and all keys with a time end')
  await t.resolves(cluster.checksum(), 'all nodes have the same checksum')
  t.comment(JSON.stringify({ ...clients.history.counts, holds: clients.holds }))
})
