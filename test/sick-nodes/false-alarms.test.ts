import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { clusterFaults, memberFaults, type Fault } from '../support/cluster/faults.ts'
import { withoutFaults } from '../support/disks/faulty-calls.ts'
import { Site } from './site.ts'

const skip = withoutFaults()

/** A harmless fault lasts longer than a sick node needs to give up its readers. */
const harmlessMs = 18_000

async function checkHarmless (t: Test, site: Site, fault: Fault): Promise<void> {
  const before = await site.counters()
  const states: string[] = []
  for (const replica of site.replicas) replica.on('status', ({ state }) => { states.push(state) })
  await site.cause(t, fault)
  for (const end = performance.now() + harmlessMs; performance.now() < end; await sleep(100)) await site.deliver()
  t.strictSame(states.filter((state) => state !== 'current'), [], 'all replicas stay current')
  t.strictSame(await site.counters(), before, 'no election starts, and no stream ends')
}

for (const role of ['leader', 'follower'] as const) {
  t.test(`moves no reader if a ${role} has a slow disk`, { skip }, async (t) => {
    await checkHarmless(t, await new Site().start(t, role), memberFaults['slow disk'])
  })
}

for (const [name, fault] of Object.entries<Fault>(clusterFaults)) {
  t.test(`moves no reader with ${name}`, { skip }, async (t) => {
    await checkHarmless(t, await new Site().start(t, 'leader'), fault)
  })
}

t.test('moves no reader from a distant follower if a round trip takes many heartbeats', { skip }, async (t) => {
  const site = await new Site().start(t, 'follower')
  t.equal((await site.victim.write('PUT', '/cluster/settings', { heartbeatMs: 25 })).status, 200)
  await checkHarmless(t, site, clusterFaults['sites 30 to 80 ms apart'])
})
