import { test } from 'tap'
import { Client } from '../../clients/node/src/client.ts'
import { openReplica } from '../../clients/node/src/index.ts'
import { startBalancer } from '../support/cluster/balancer.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { waitFor } from '../support/wait-for.ts'

for (const fault of ['cut-off', 'drained']) {
  void test(`clients with the URL of a TCP load balancer leave a ${fault} node`, async (t) => {
    const cluster = await Cluster.start(t, 3)
    const [sick, others] = [await cluster.leader(), await cluster.followers()]
    await createCollection(sick)
    const targets = [sick]
    const options = async () => ({ url: await startBalancer(t, targets), tenant: 't' })
    const client = async () => new Client(await options())
    const [writer, holder, waiter, observer] = await Promise.all([client(), client(), client(), client()])
    const replica = await openReplica(await options())
    t.teardown(() => replica.close())
    const lock = await holder.election('c', 'job').campaign('first')
    const next = waiter.election('c', 'job').campaign('second')
    const leaders = observer.election('c', 'job').observe()
    t.equal((await leaders.next()).value?.value, 'first')
    const nextLeader = leaders.next()
    await writer.put('c', 'colour', 'blue')
    const reader = await client()
    await reader.leases()

    targets.push(...others)
    if (fault === 'cut-off') cluster.isolate(sick)
    else await sick.call('PUT', '/health', { up: false })
    await Promise.all([
      t.resolves(writer.put('c', 'colour', 'green'), 'a write reaches another node'),
      t.resolves(reader.leases(), 'a read reaches another node'),
    ])
    await others[0]!.set('colour', 'red')
    const hasNoStreams = async () => /feed_streams 0$/m.test(await (await fetch(`${sick.url}/metrics`)).text())
    await waitFor(hasNoStreams, 'the end of the streams', 60)
    await waitFor(() => replica.collection('c').get('colour') === 'red', 'the change', 60)
    t.equal(lock.signal.reason, undefined, 'the holder keeps its lock')
    await lock.release()
    t.equal((await nextLeader).value?.value, 'second')
    await (await next).release()
  })
}
