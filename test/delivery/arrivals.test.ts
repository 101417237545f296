import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { ConsumerList } from '../../model/consumer.ts'
import { Arrivals, msUntilReturned } from '../../plugins/consumers/arrivals.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'

t.test('keeps the list incomplete while the consumers of a restarted node arrive at another one', async (t) => {
  const [cluster, quiet] = await Promise.all([Cluster.start(t, 2), Cluster.start(t, 1)])
  const [[busy, restarted], [control]] = [cluster.nodes, quiet.nodes]
  for (const node of [restarted!, control!]) {
    await node.write('POST', '/tenants', { name: 'acme' })
    await node.kill('SIGTERM')
    await node.start()
  }
  const listOf = async (node = busy!) => (await node.write('GET', '/tenants/acme/consumers?limit=0', undefined)).body as unknown as ConsumerList
  let instance = 0
  const arrive = () => busy!.write('POST', '/tenants/acme/consumers', { name: 'web', instance: String(instance++), revision: 1 })
  await waitFor(async () => {
    await Promise.all(Array.from({ length: 20 }, arrive))
    await sleep(500)
    return (await listOf(control)).incompleteSeconds === 0
  }, 'the end of a later restart without consumers', 120)
  for (const node of cluster.nodes) t.strictSame((await listOf(node)).restarted, ['node-2'])
})

/** Returns the seconds after a restart at which the list is complete, if consumers arrive in the given period. */
function completeAt (perSecond: number, fromSeconds: number, untilSeconds: number): number {
  let now = 0
  const arrivals = new Arrivals(() => now)
  for (let second = Math.min(0, fromSeconds); ; second++) {
    now = second * 1000
    if (second >= 0 && msUntilReturned(now, [arrivals.rush ?? []].flat()) === 0) return second
    if (second < fromSeconds || second >= untilSeconds) continue
    for (let count = 0; count < perSecond; count++) arrivals.add()
  }
}

t.test('extends the time after a restart only for a rush, and not forever', async (t) => {
  t.equal(completeAt(20, 1, 6), 35, '100 consumers')
  t.equal(completeAt(2, 0, 3600), 35, 'programs that keep starting')
  t.equal(completeAt(40, 1, 226), 260, '9,000 consumers')
  t.equal(completeAt(40, -60, 100), 134, 'a rush that has begun while the node was down')
  t.equal(completeAt(40, 0, 3600), 600, 'a reader that invents consumers')
  t.equal(msUntilReturned(100_000, [{ ageMs: 10_000, remainingMs: 35_000 }]), 0, 'a later rush')
})
