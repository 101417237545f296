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

/**
 * Returns the seconds after a restart in which the list is complete.
 *
 * @param rateAt returns the new consumers of a second, or null while the node stands still
 */
function completeSeconds (rateAt: (second: number) => number | null): number[] {
  let now = 0
  const arrivals = new Arrivals(() => now)
  const complete: number[] = []
  for (let second = 0; second <= 700; second++) {
    now = second * 1000
    const rate = rateAt(second)
    if (rate === null) continue
    for (let count = 0; count < rate; count++) arrivals.add()
    if (msUntilReturned(arrivals.tick(), arrivals.rushMs) === 0) complete.push(second)
  }
  return complete
}

const from = (first: number): number[] => Array.from({ length: 701 - first }, (_, at) => first + at)

t.test('extends the time after a restart only for a rush, and not forever', async (t) => {
  t.strictSame(completeSeconds((second) => second < 5 ? 20 : 0), from(35), '100 consumers')
  t.strictSame(completeSeconds(() => 2), from(35), 'programs that keep starting')
  t.strictSame(completeSeconds((second) => second <= 225 ? 40 : 0), from(260), '9,000 consumers')
  t.strictSame(completeSeconds(() => 40), from(600), 'a reader that invents consumers')
  t.strictSame(completeSeconds((second) => second >= 37 && second <= 100 ? 100 : 0), [35, 36, ...from(135)], 'a late rush')
  t.strictSame(completeSeconds((second) => second > 0 && second < 60 ? null : 0), from(93), 'a frozen node')
})
