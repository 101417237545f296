import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { createCollection } from '../../test/support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../../test/support/cluster/cluster.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { adapterOf } from './case.ts'
import { languages } from './languages.ts'
import { join } from './relay.ts'

const replicasOfEach = 6
const skip = languages.find(({ missing }) => missing !== false)?.missing ?? false

async function streamsOf ({ url }: ClusterNode): Promise<number> {
  return Number(/^changewell_feed_streams (\d+)$/m.exec(await (await fetch(`${url}/metrics`)).text())![1])
}

void t.test('keeps the feeds of all libraries through a rolling restart behind one address', { skip }, async (t) => {
  const cluster = await Cluster.start(t, 3)
  await createCollection(cluster.nodes[0]!)
  let connections = 0
  const catchUps: string[] = []
  // As in Kubernetes, a node gets no new connections after its signal.
  const balancer = createServer((socket) => {
    join(socket, Number(new URL(cluster.up[connections++ % cluster.up.length]!.url).port))
    socket.on('data', (data) => {
      const [, consumer] = /^GET \/tenants\/\d+\/changes.*&name=(\S+)/s.exec(String(data)) ?? []
      if (consumer !== undefined) catchUps.push(consumer)
    })
  })
  await once(balancer.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => { balancer.close() })
  const urls = [`http://127.0.0.1:${(balancer.address() as AddressInfo).port}`]
  const replicas = await Promise.all(languages.flatMap((language) => Array.from({ length: replicasOfEach }, (_, at) => (
    adapterOf(language).open(t, { urls, tenant: 't', consumer: { name: language.name, instance: String(at) } })))))
  // A replica is open before its stream is, and only a stream can move.
  const streams = (): Promise<number[]> => Promise.all(cluster.nodes.map(streamsOf))
  await waitFor(async () => (await streams()).reduce((sum, each) => sum + each) === replicas.length, 'all streams')
  t.equal(catchUps.splice(0).length, replicas.length)
  const written: string[] = []

  for (const node of cluster.nodes) {
    const other = cluster.nodes.find((each) => each !== node)!
    const { process: stopping } = node
    const stopped = node.kill('SIGTERM').then(() => true)
    let revision: unknown
    do {
      written.push(`key-${written.length}`)
      revision = (await other.set(written.at(-1)!, 1)).body.revision
    } while (!await Promise.race([stopped, sleep(100, false)]))
    t.strictSame(await stopping.ended, { code: 0, signal: null })
    await Promise.all(replicas.map((replica) => replica.reached(revision as number)))
    t.strictSame(catchUps.splice(0), [], `no replica has lost its feed on ${node.name}`, { log: stopping.lines.slice(-15) })
    await waitFor(async () => {
      const { counts, unreachable } = (await other.get('/tenants/t/consumers')).body as Record<string, any>
      return counts.current === replicas.length && unreachable.length === 0
    }, 'a complete list while the node is down')
    await node.start()
    await waitFor(async () => (await node.get('/readyz')).status === 200, 'the node to be ready')
  }
  await waitFor(async () => Math.min(...await streams()) >= 6, 'an even spread', 180)
  t.strictSame(catchUps, [], 'no replica has lost its feed later')
  for (const replica of replicas) {
    const keys = (await replica.steps()).flatMap(({ changes }) => changes.map(({ key }) => key))
    t.strictSame(keys.sort(), written.toSorted())
  }
})
