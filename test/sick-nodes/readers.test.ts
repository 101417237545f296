import t from 'tap'
import { memberFaults, type Fault } from '../support/cluster/faults.ts'
import { metricOf } from '../support/cluster/spread-replicas.ts'
import { withoutFaults } from '../support/disks/faulty-calls.ts'
import { waitFor } from '../support/wait-for.ts'
import { Site } from './site.ts'

const skip = withoutFaults()

const harmful = Object.entries<Fault>(memberFaults).filter(([name]) => name !== 'slow disk')

for (const role of ['leader', 'follower'] as const) {
  for (const [name, fault] of harmful) {
    t.test(`delivers to all readers if a ${role} is sick: ${name}`, { skip }, async (t) => {
      const site = await new Site().start(t, role)
      const { victim, cluster } = site
      const heal = await site.cause(t, fault)
      // A node that cannot respond to the leader still gets some entries.
      for (let n = 0; n < 3; n++) await site.deliver()
      const hasExited = (): boolean => victim.process.child.exitCode !== null
      if (name === 'failing disk') {
        await waitFor(hasExited, 'the node to exit')
      } else {
        await waitFor(async () => await metricOf(victim.url, 'changewell_feed_streams') === 0, 'the readers to leave')
      }
      await t.resolves(site.deliver(), 'all replicas follow the healthy nodes')
      if (name === 'hanging disk' && role === 'leader') {
        t.match(victim.process.lines.join('\n'), 'transferred leadership', 'the leader does not wait for its disk timeout')
      }
      await heal()
      if (hasExited()) await victim.start({ CHANGEWELL_PORT: new URL(victim.url).port })
      await site.ready()
      await site.deliver(victim)
      await t.resolves(cluster.checksum(), 'the node recovers with the same data')
    })
  }
}

t.test('keeps all copies as stale while no node is healthy', async (t) => {
  const site = await new Site().start(t, 'leader')
  for (const node of site.cluster.nodes) site.cluster.isolate(node)
  await t.resolves(site.allAre('stale'))
  site.cluster.healAll()
  await t.resolves(site.deliver())
})
