import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { createCollection } from '../support/cluster/clients.ts'
import { Cluster, type ClusterNode } from '../support/cluster/cluster.ts'
import { matches } from '../support/matches.ts'
import { tempDir } from '../support/temp-dir.ts'
import { waitFor } from '../support/wait-for.ts'

/** A provider that reads the ready nodes from a file. test/kubelet has the same cases with Kubernetes. */
const provider = `
  import { readFile } from 'node:fs/promises'
  export default async ({ settings: { join, file } }) => ({
    name: 'a file',
    decidesAlone: true,
    claim: async () => join === undefined ? { forms: true } : { forms: false, clusterId: null, reason: 'joins' },
    candidates: async () => join === undefined ? [] : [{ peerAddress: join, id: null, source: 'join' }],
    readyIds: async () => JSON.parse(await readFile(file, 'utf8')),
    resolve: async () => null,
    watch: () => () => {},
    async publish () {},
    async advertise () {},
    async close () {},
  })`

t.test('without a leader, a node stays ready only while too few voters are ready elsewhere', async (t) => {
  const folder = tempDir(t)
  const file = join(folder, 'ready.json')
  await writeFile(join(folder, 'provider.mjs'), provider)
  const cluster = new Cluster(t, { CHANGEWELL_DISCOVERY: join(folder, 'provider.mjs') })
  const add = (join?: string) => cluster.add({ CHANGEWELL_DISCOVERY_OPTIONS: JSON.stringify({ join, file }) })
  const survivor = await add()
  const others = await Promise.all([add(survivor.proxy.address), add(survivor.proxy.address)])
  await cluster.settled()
  await createCollection(survivor)
  for (const node of others) await node.kill()
  await waitFor(async () => (await survivor.view()).leader === null, 'the leader to step down')
  const probe = async (node: ClusterNode, ready: ClusterNode[] | string) => {
    await writeFile(file, typeof ready === 'string' ? ready : JSON.stringify(ready.map(({ id }) => id)))
    return (await node.get('/readyz', { 'changewell-fallback': 'true' })).status
  }

  t.equal(await probe(survivor, []), 200)
  t.equal(await probe(survivor, [survivor, others[0]]), 200, 'another node without a leader is ready too')
  matches(t, await survivor.get('/readyz'), { status: 503, body: { code: 'NOT_READY' } }, 'only with the header')
  t.equal(await probe(survivor, others), 503, 'the majority works behind a partition')
  t.equal(await probe(survivor, 'no JSON'), 503, 'the provider fails')
  t.equal(await probe(await add(survivor.proxy.address), []), 503, 'a new node has no data')
  await survivor.call('PUT', '/health', { up: false })
  t.equal(await probe(survivor, []), 503, 'an operator has drained the node')
})
