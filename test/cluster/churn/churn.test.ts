import t from 'tap'
import { Cluster } from '../../support/cluster/cluster.ts'
import { Random } from '../../support/random.ts'
import { seed } from '../../support/seed.ts'
import { waitFor } from '../../support/wait-for.ts'
import { ChurnClients } from './clients.ts'
import { followPages, followSnapshot, followStream, type End } from './followers.ts'
import { keyPaths, rootTenant } from './operation.ts'
import { Replica } from './replica.ts'
import { ResponseChecker } from './response-checker.ts'

t.test('stays consistent while keys, collections and tenants are created and deleted', async (t) => {
  const random = new Random(seed)
  const cluster = await Cluster.start(t, 3)
  t.equal((await cluster.nodes[0]!.write('POST', '/tenants', { name: rootTenant })).status, 201)
  await waitFor(async () => (await Promise.all(cluster.up.map((node) => node.view()))).every(({ revision }) => revision === 1), 'the tenant')

  const end: End = { revision: Infinity }
  const followers = [
    followPages('pages from all nodes', cluster, end),
    followStream(t, 'streams from all nodes', cluster, end),
  ]
  const clients = new ChurnClients(cluster, 6, random)
  await clients.waitForOperations(200)
  followers.push(await followSnapshot('a snapshot and later pages', cluster, end))
  await clients.waitForOperations(100)
  const leader = await cluster.leader()
  await leader.kill()
  await clients.waitForOperations(100)
  await leader.start()
  await clients.waitForOperations(200)
  const failed = (code: string): number => clients.count(({ kind }, result) => (
    (kind === 'put' || kind === 'batch') && result.type === 'error' && result.code === code))
  const succeeded = (kind: string): number => clients.count((operation, { type }) => operation.kind === kind && type === 'success')
  // The operations are random, so the clients continue until each kind has occurred.
  const kinds = ['put', 'batch', 'delete', 'read', 'collection-delete', 'tenant-delete']
  const codes = ['COLLECTION_NOT_FOUND', 'TENANT_NOT_FOUND']
  await waitFor(() => kinds.every((kind) => succeeded(kind) > 0) && codes.every((code) => failed(code) > 0), 'every kind of operation', 90)
  await clients.stop()
  await cluster.settled()
  await cluster.checksum()

  end.revision = (await cluster.nodes[0]!.view()).revision
  await Promise.all(followers.map(({ done }) => done))
  const snapshots = await Promise.all(cluster.nodes.map(async ({ url }) => (await fetch(`${url}/snapshot`)).text()))
  const expected = Replica.of(snapshots[0]!).text
  for (const [at, snapshot] of snapshots.entries()) t.equal(Replica.of(snapshot).text, expected, `snapshot of ${cluster.nodes[at]!.name}`)
  for (const { name, replica, error } of followers) {
    t.equal(error, null, `all changes from ${name} can be applied`)
    t.equal(replica.text, expected, `the replica from ${name} equals the database`)
  }

  const checker = new ResponseChecker(await readFeed(cluster, end.revision))
  for (const operation of clients.operations) {
    const error = checker.errorIn(operation)
    if (error !== null) t.fail(`${error}: ${JSON.stringify(operation)}`)
  }
  for (const path of keyPaths) t.ok(checker.isLinearizable(path, clients.operations), `${Object.values(path).join(' ')} is linearizable`)
  t.comment(`${clients.operations.length} operations: ${succeeded('put')} puts, ${succeeded('collection-delete')} deleted collections, ` +
    `${succeeded('tenant-delete')} deleted tenants, ${failed('COLLECTION_NOT_FOUND')} puts without a collection, ` +
    `${failed('TENANT_NOT_FOUND')} without a tenant`)
})

/** Returns the JSON text of all changes in the feed of a node. */
async function readFeed (cluster: Cluster, last: number): Promise<string[]> {
  const { url } = cluster.nodes[0]!
  const texts: string[] = []
  while (texts.length < last) {
    const response = await fetch(`${url}/changes?since=${texts.length}&limit=1000`)
    const { changes } = await response.json() as { changes: object[] }
    texts.push(...changes.map((change) => JSON.stringify(change)))
  }
  return texts
}
