import { join } from 'node:path'
import { Readable } from 'node:stream'
import type { Test } from 'tap'
import { createDataDirectory } from '../../plugins/raft/new-cluster.ts'
import { readBackup } from '../../formats/backup/read.ts'
import { restoreBackup } from '../../storage/backup/restore.ts'
import { startNode, type TestNode } from '../../test/support/node.ts'
import { tempDir } from '../../test/support/temp-dir.ts'
import { waitFor } from '../../test/support/wait-for.ts'
import { hasDataOf, testClients } from './case.ts'
import { FaultProxy, hangUp } from './fault-proxy.ts'
import type { Replica } from './replica.ts'
import { Tenant } from './tenant.ts'

/** With this setting, a node waits only one second for a revision that it does not have. */
const settings = { leaderWaitSeconds: 1 }

/** Starts a node with the data that `file` contains. */
async function restore (t: Test, file: Buffer): Promise<TestNode> {
  const dataDir = join(tempDir(t), 'data')
  await createDataDirectory(dataDir, (store) => restoreBackup(store, readBackup(Readable.from([file]))))
  return startNode(t, { ...settings, dataDir })
}

/** Deletes all changes from the history except for the newest one. */
async function trimHistory (node: TestNode): Promise<void> {
  const { revision } = node.app.database
  await node.put('/cluster/settings', { historyChanges: 1 })
  await waitFor(() => node.app.database.firstRevision >= revision, 'the history to be trimmed')
}

/** Returns the changes since the last call as sorted texts. */
async function changesOf (replica: Replica): Promise<string[]> {
  const changes = (await replica.steps()).flatMap((step) => step.changes)
  return changes.map(({ type, key, text }) => type === 'put' ? `put ${key} ${text}` : `delete ${key}`).sort()
}

testClients('loads the restored data after the server was restored from a backup', async (t, adapter) => {
  const node = await startNode(t, settings)
  const tenant = await Tenant.create(node)
  for (const key of ['changed', 'deleted', 'same']) await tenant.put(key, 'old')
  const { rawPayload } = await node.app.inject('/backup')
  await tenant.put('changed', 'lost')
  await tenant.put('created', 'lost')
  const last = await tenant.delete('deleted')
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.reached(last)
  await replica.steps()

  const restored = await restore(t, rawPayload)
  proxy.target = restored.url
  proxy.disconnect()
  await hasDataOf(t, replica, restored.url, tenant.name)
  t.strictSame(await changesOf(replica), ['delete created', 'put changed "old"', 'put deleted "old"'])
  await replica.reached(await new Tenant(restored, tenant.name).put('after', 1))
  t.strictSame(await changesOf(replica), ['put after 1'])
})

testClients('loads all data again if its URL now leads to another cluster', async (t, adapter) => {
  const [first, second] = await Promise.all([startNode(t, settings), startNode(t, settings)])
  const tenant = await Tenant.create(first)
  // In the second cluster, another tenant has the id of this tenant.
  await Tenant.create(second)
  const other = new Tenant(second, tenant.name)
  await second.post('/tenants', { name: tenant.name })
  await second.post(`/tenants/${tenant.name}/collections`, { name: 'settings' })
  await other.put('second', 2)
  const proxy = await FaultProxy.open(t, first.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  proxy.target = second.url
  proxy.disconnect()
  await hasDataOf(t, replica, second.url, tenant.name)
  for (let n = 0; n < 10; n++) await tenant.put(`key-${n}`, n)
  proxy.target = first.url
  proxy.disconnect()
  await hasDataOf(t, replica, first.url, tenant.name)
})

testClients('resumes after the history was trimmed if only other tenants have new changes', async (t, adapter) => {
  const node = await startNode(t)
  const [tenant, other] = [await Tenant.create(node), await Tenant.create(node)]
  const proxy = await FaultProxy.open(t, node.url)
  const options = { urls: [proxy.url], tenant: tenant.name, folder: tempDir(t) }
  const replica = await adapter.open(t, options)
  for (let n = 0; n < 20; n++) await other.put('key', n)
  await replica.reached(node.app.database.revision)
  await trimHistory(node)
  const { length } = proxy.positions
  await replica.steps()
  proxy.disconnect()
  await replica.reached(await tenant.put('after', 1))
  t.strictSame(await changesOf(replica), ['put after 1'])

  for (let n = 0; n < 20; n++) await other.put('key', n)
  await replica.reached(node.app.database.revision)
  await replica.close()
  const reopened = await adapter.open(t, options)
  await reopened.reached(await tenant.put('later', 2))
  t.strictSame(await changesOf(reopened), ['put later 2'])
  t.notOk(proxy.positions.slice(length).includes(0), 'the client does not read the whole tenant again')
})

testClients('reports only the differences if the missed changes are no longer in the history', async (t, adapter) => {
  const node = await startNode(t)
  const tenant = await Tenant.create(node)
  for (const key of ['changed', 'deleted', 'same']) await tenant.put(key, 1)
  const proxy = await FaultProxy.open(t, node.url)
  const replica = await adapter.open(t, { urls: [proxy.url], tenant: tenant.name })
  await replica.steps()
  const { length } = proxy.positions
  proxy.fault = hangUp
  proxy.disconnect()
  await tenant.put('changed', 2)
  await tenant.delete('deleted')
  await tenant.put('created', 2)
  await trimHistory(node)
  proxy.fault = null
  await hasDataOf(t, replica, node.url, tenant.name)
  const steps = await replica.steps()
  t.equal(steps.length, 1)
  t.strictSame(steps[0]!.changes.map(({ type, key }) => `${type} ${key}`).sort(), ['delete deleted', 'put changed', 'put created'])
  t.ok(proxy.positions.slice(length).includes(0), 'the client has read the whole tenant again')
})
