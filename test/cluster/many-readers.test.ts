import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { test } from 'tap'
import { authority, leaf, PemFolder } from '../support/certificates.ts'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster } from '../support/cluster/cluster.ts'
import { project } from '../support/project.ts'
import { waitFor } from '../support/wait-for.ts'
import { environmentOf } from '../tls/environment.ts'
import { keyPair } from '../tls/https.ts'

test('keeps its leadership and serves writes while 2,000 readers connect', async (t) => {
  const [ca, pem] = [authority('CA'), new PemFolder(t)]
  const settings = { ...pem.server(leaf(ca)), ...pem.clients([ca], 'required'), httpPort: 0 }
  const cluster = await Cluster.start(t, 2, environmentOf(settings))
  // The handshakes need more CPU time than this. The default would be too short for a busy machine.
  await cluster.nodes[0]!.write('PUT', '/cluster/settings', { electionMs: 5000 })
  await createCollection(cluster.nodes[0]!)
  const leader = await cluster.leader()
  await leader.write('POST', '/tenants', { name: 'other' })
  await leader.write('POST', '/tenants/other/collections', { name: 'c' })
  const { term } = await leader.view()
  const port = Number(new URL(await leader.process.listening).port)
  const workerData = { port, count: 2000, credentials: { ca: ca.certificate, ...keyPair(leaf(ca)) } }
  // This thread must stay free for the proxies between the nodes.
  const readers = new Worker(join(project, 'test/cluster/readers-worker.js'), { workerData, execArgv: [] })
  t.teardown(() => readers.terminate())
  const events: string[] = []
  readers.on('message', (event: string) => events.push(event))

  const statuses = new Set<number>()
  for (let n = 0; !events.includes('open'); n++) {
    statuses.add((await leader.call('PUT', `/tenants/other/collections/c/keys/${n}`, { data: n })).status)
    await sleep(200)
  }
  t.strictSame([...statuses], [201])
  await leader.put('last-key', 1)
  await waitFor(() => events.includes('delivered'), 'all readers to get a change')
  t.equal((await leader.view()).term, term)
})

test('keeps recent entries for a read-only replica of a single voter', async (t) => {
  const cluster = await Cluster.start(t, 1, environmentOf({ logSegmentBytes: 65_536, flushLogBytes: 500_000 }))
  const leader = await cluster.leader()
  const replica = await cluster.add({ CHANGEWELL_JOIN: leader.proxy.address, CHANGEWELL_ROLE: 'replica' })
  await cluster.settled()
  await createCollection(replica)
  await replica.kill()
  // These writes cause one flush.
  for (let n = 0; n < 30; n++) await leader.set(`key-${n}`, 'x'.repeat(20_000))
  await replica.start()
  await cluster.checksum()
  t.strictSame(replica.process.lines.filter((line) => /snapshot/.test(line)), [])
})
